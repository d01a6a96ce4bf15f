"""Finds the import statements that a source file cannot do without. ``millrace deploy`` also runs this, in the user's Python."""

import ast
from collections.abc import Iterator

_CATCHES = {"ImportError", "ModuleNotFoundError", "Exception", "BaseException"}
_ABOUT_PLATFORM = {"TYPE_CHECKING", "__name__", "find_spec", "os", "platform", "sys"}
"""Names in a condition which suggest that its imports are meant for another environment."""


def unguarded_imports(node: ast.AST, *, is_in_function: bool = False) -> Iterator[ast.Import | ast.ImportFrom]:
    """Yields the imports that have to succeed."""
    if isinstance(node, ast.Import | ast.ImportFrom):
        yield node
    elif not isinstance(node, ast.expr) and not _is_guard(node, is_in_function=is_in_function):
        for child in ast.iter_child_nodes(node):
            yield from unguarded_imports(child, is_in_function=is_in_function or isinstance(node, ast.FunctionDef))


def _is_guard(node: ast.AST, *, is_in_function: bool) -> bool:
    match node:
        case ast.Try(handlers=handlers) | ast.TryStar(handlers=handlers):
            return any(handler.type is None or _mentions(handler.type, _CATCHES) for handler in handlers)
        case ast.With(items=items):
            return any(_mentions(item, _CATCHES) for item in items)
        case ast.If(test=test):
            is_switch = isinstance(test, ast.Name) and test.id.isupper()
            return not is_in_function or is_switch or _mentions(test, _ABOUT_PLATFORM)
    return False


def _mentions(node: ast.AST, names: set[str]) -> bool:
    return any(getattr(part, "id", None) in names or getattr(part, "attr", None) in names for part in ast.walk(node))
