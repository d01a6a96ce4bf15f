"""Prints the local modules that a component imports, as a JSON list of paths. ``millrace build`` runs this in the project.

usage: modules.py SOURCE...

The sources are the component's Python files. Their imports are followed without running any code.
"""

import ast
import json
import re
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

PROVIDED = {"millrace", *sys.stdlib_module_names}
"""Modules of the runtime. A local one of the same name replaces them only if ``files`` lists it."""

IMPORT = re.compile(
    r"(?:^|[;:])[ \t]*((?:from[ \t]+[\w.]+[ \t]+)?import\b[ \t]*(?:\([^)]*\)|(?:\\\n|[^\n;#])+))"
    r"|((?:import_module|__import__)\([^()]*\))",
    re.MULTILINE,
)


def nodes(path: Path) -> Iterator[ast.AST]:
    """Yields the nodes of a file. If it has syntax that this Python lacks, yields only those of its imports."""
    source = path.read_bytes()
    try:
        yield from ast.walk(ast.parse(source))
    except (SyntaxError, ValueError):
        for statement, call in IMPORT.findall(source.decode("utf-8-sig", errors="replace")):
            try:
                yield from ast.walk(ast.parse(statement or call))
            except (SyntaxError, ValueError):
                continue


def absolute(name: str, package: tuple[str, ...]) -> list[str]:
    """Returns the parts of a module's name, which may be relative to a package."""
    dots = len(name) - len(name.lstrip("."))
    base = package[: len(package) - dots + 1] if dots else ()
    return [*base, *filter(None, name.split("."))]


def dynamic_name(call: ast.Call) -> str | None:
    """Returns the module that a call such as ``import_module("rules")`` imports. ``rules.*`` stands for any in a package."""
    function = getattr(call.func, "attr", None) or getattr(call.func, "id", None)
    if function not in ("import_module", "__import__"):
        return None

    match [*call.args, *(keyword.value for keyword in call.keywords)]:
        case [ast.Constant(str(name)), ast.Constant(str(package))]:
            return ".".join(absolute(name, tuple(package.split("."))))
        case [ast.Constant(str(name)), *_]:
            return name
        case [ast.JoinedStr([ast.Constant(str(start)), *_]) | ast.BinOp(ast.Constant(str(start))), *_] if "." in start:
            return f"{start.rpartition('.')[0]}.*"
    return None


def imported_names(path: Path) -> Iterator[list[str]]:
    """Yields the parts of each name that a file imports. The last part may be an attribute instead of a module."""
    return names_in(nodes(path), path.parent.parts)


def names_in(statements: Iterable[ast.AST], package: tuple[str, ...]) -> Iterator[list[str]]:
    """Yields the parts of each name that these nodes of a module in ``package`` import."""
    for node in statements:
        if isinstance(node, ast.Import):
            yield from (alias.name.split(".") for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            module = absolute("." * node.level + (node.module or ""), package)
            yield from ([*module, alias.name] for alias in node.names)
        elif isinstance(node, ast.Call) and (name := dynamic_name(node)):
            yield absolute(name, package)


def files_of(parts: list[str]) -> Iterator[Path]:
    """Yields the project's files that Python runs to import a name."""
    folder = Path()
    for part in parts:
        if part == "*" and folder.parts:
            yield from (*folder.glob("*.py"), *folder.glob("*/__init__.py"))
        if not re.fullmatch(r"[\w-]+", part):
            return

        package, module = folder / part / "__init__.py", folder / f"{part}.py"
        if package.is_file():
            yield package
        elif module.is_file():
            yield module
            return
        folder /= part


def local_modules(sources: list[Path]) -> list[Path]:
    """Returns the files that the sources import directly or indirectly, other than themselves."""
    listed = {source.parts[0].removesuffix(".py") for source in sources}
    found, waiting, hidden = set(sources), list(sources), set()

    while waiting:
        for parts in imported_names(waiting.pop()):
            new = set(files_of(parts)) - found
            if new and parts[0] in PROVIDED - listed:
                hidden |= new
            else:
                found |= new
                waiting += new

    for path in sorted(hidden):
        print(
            f"warning: {path} is not in the bundle, because the runtime has a module of that name. "
            "Rename it, or list it under `files` in millrace.toml",
            file=sys.stderr,
        )
    return sorted(found - set(sources))


if __name__ == "__main__":
    print(json.dumps([path.as_posix() for path in local_modules([Path(name) for name in sys.argv[1:]])]))
