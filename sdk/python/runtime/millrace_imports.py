"""Checks the syntax and imports of uploaded source files, without running them.

An import inside a function would otherwise fail only when a record reaches it. Installed packages are not checked,
because they import optional dependencies in modules that never run.
"""

import ast
import importlib.util
import re
import sys
from functools import cache
from pathlib import Path

import millrace_offered
import millrace_packages
from millrace_statements import unguarded_imports

from millrace.application import Failed

_UNUSABLE = {"bz2", "ctypes", "curses", "lzma", "pty", "tty", "turtle"}
"""Modules of the standard library that need an extension module which the runtime lacks."""

_installed_names = cache(millrace_packages.installed_names)


def check(root: Path, entry: str) -> None:
    """Raises ``Failed`` for the first mistake in the entry file or in a file that it imports."""
    waiting = [root / entry]
    seen = set(waiting)

    while waiting:
        path = waiting.pop()
        relative = path.relative_to(root)

        source = path.read_bytes()
        # The parser alone misses some errors, such as a `return` outside a function. Python compiles the entry file next.
        if relative != Path(entry):
            compile(source, path, "exec")

        for statement in unguarded_imports(compile(source, path, "exec", ast.PyCF_ONLY_AST)):
            try:
                files = _imported_files(root, statement, ".".join(relative.parent.parts))
            except ImportError as error:
                raise Failed(f'File "{relative}", line {statement.lineno}: {type(error).__name__}: {error}') from None

            waiting += sorted(set(files) - seen)
            seen.update(files)


def _imported_files(root: Path, statement: ast.Import | ast.ImportFrom, package: str) -> list[Path]:
    """Returns the application's files that a statement runs. Raises ``ImportError`` if it would fail."""
    if isinstance(statement, ast.Import):
        return [file for alias in statement.names for file in _files_of(root, alias.name)]

    module = importlib.util.resolve_name("." * statement.level + (statement.module or ""), package)
    files = _files_of(root, module)
    if not is_local(root, module):
        _check_loaded_names(module, [alias.name for alias in statement.names])
        return files

    for alias in statement.names:
        try:
            files += _files_of(root, f"{module}.{alias.name}")
        except ImportError:
            if not _may_define(_source_of(root, module), alias.name):
                raise ImportError(f"cannot import name {alias.name!r} from {module!r}") from None
    return files


def _check_loaded_names(module: str, names: list[str]) -> None:
    """Checks names against a module that is loaded already. A package may have further modules."""
    loaded = sys.modules.get(module)
    if loaded is None or hasattr(loaded, "__path__"):
        return

    for name in names:
        if name != "*" and not hasattr(loaded, name):
            raise ImportError(f"cannot import name {name!r} from {module!r}")


def _may_define(source: Path | None, name: str) -> bool:
    if name == "*":
        return True
    if source is None:
        return False

    text = source.read_text("utf-8", errors="replace")
    return name in text or re.search(r"import\s*\*|__getattr__|globals\(|setattr\(", text) is not None


def _source_of(root: Path, module: str) -> Path | None:
    path = module.replace(".", "/")
    for file in (root / path / "__init__.py", root / f"{path}.py"):
        if file.is_file():
            return file
    return None


def is_local(root: Path, module: str) -> bool:
    """Returns whether a module is the application's own code."""
    top = module.partition(".")[0]
    if top == "millrace" or top in _installed_names(root) or millrace_packages.needs_offer(root, top):
        return False
    if _source_of(root, top) is not None:
        return True

    # A folder without `__init__.py` does not hide another module.
    return (root / top).is_dir() and top not in sys.stdlib_module_names and _source_of(root / "packages", top) is None


def _files_of(root: Path, module: str) -> list[Path]:
    """Returns the application's files of a module and of the packages around it."""
    parts = module.split(".")
    top = parts[0]

    if is_local(root, module):
        if top in sys.stdlib_module_names and top in sys.modules:
            raise ImportError(f"the standard library's module {top!r} hides the uploaded one. Rename the file")
        if _source_of(root, module) is None and not root.joinpath(*parts).is_dir():
            raise ModuleNotFoundError(f"No module named {module!r}. Upload its file together with app.py")

        sources = [_source_of(root, ".".join(parts[: index + 1])) for index in range(len(parts))]
        return [source for source in sources if source is not None]

    if top in sys.stdlib_module_names or top == "millrace":
        if top in _UNUSABLE or not _exists(module):
            raise ModuleNotFoundError(f"No module named {module!r} in Millrace's Python, which runs as WebAssembly")
    else:
        _check_package(root, module)
    return []


def _check_package(root: Path, module: str) -> None:
    """Raises ``ImportError`` if a third-party module is missing or is native code."""
    top = module.partition(".")[0]
    if millrace_packages.needs_offer(root, top):
        if not millrace_offered.has(top):
            raise ImportError(millrace_packages.not_offered(top))
        millrace_offered.warn_about(top)
    elif explanation := millrace_packages.explain_native(root, module):
        raise ImportError(explanation)

    if top not in _installed_names(root) and not _exists(top):
        raise ModuleNotFoundError(
            f"No module named {top!r}. If it is your own, upload it in a ZIP together with app.py. The cluster does not "
            "install packages: declare them in a `# /// script` block of the file and run `millrace deploy NAME app.py`, "
            "or upload a ZIP after `pip install --target . PACKAGE`"
        )


def _exists(module: str) -> bool:
    return module in sys.modules or importlib.util.find_spec(module) is not None
