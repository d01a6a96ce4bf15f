"""Describes the third-party packages among an application's files, and explains why one of them cannot be imported.

A package is either beside ``app.py``, as after ``pip install --target .``, or in the folder ``packages``.
"""

import csv
import re
import sys
from pathlib import Path

OFFERABLE = {"jiter": "pydantic", "numpy": "numpy", "pydantic": "pydantic", "pydantic_core": "pydantic"}
"""The packages that a runtime can include, each with the value of ``--with`` that adds it."""

_NATIVE_SUFFIXES = {".so", ".pyd"}


def installed_names(root: Path) -> set[str]:
    """Returns the top-level modules that pip has installed beside ``app.py``."""
    files = (file for record in root.glob("*.dist-info/RECORD") for file in _listed_files(record))
    return {file.partition("/")[0].removesuffix(".py") for file in files}


def normalize(name: str) -> str:
    """Returns the spelling of a package's name that is also usual for its module."""
    return re.sub(r"[-_.]+", "_", name).lower()


def release_of(info: Path) -> tuple[str, str]:
    """Returns the normalized name and the version in the name of a ``.dist-info`` folder."""
    name, _, version = info.stem.partition("-")
    return normalize(name), version


def versions(root: Path) -> dict[str, str]:
    """Returns the versions of the application's packages."""
    return dict(release_of(info) for folder in reversed(_folders(root)) for info in folder.glob("*.dist-info"))


def find(root: Path, name: str) -> Path | None:
    """Returns the folder or the file of a top-level module."""
    for folder in _folders(root):
        if (folder / name / "__init__.py").is_file():
            return folder / name
        if (folder / f"{name}.py").is_file():
            return folder / f"{name}.py"
    return None


def needs_offer(root: Path, name: str) -> bool:
    """Returns whether a top-level module can come only from the runtime, because any uploaded copy has native code."""
    if name not in OFFERABLE:
        return False

    uploaded = find(root, name)
    if uploaded is None:
        return True
    if name == "pydantic":
        # Version 1 lacks this folder, and works without its native code.
        return (uploaded / "_internal").is_dir()

    # Anything else is the application's own module of that name.
    return name in versions(root) or any(file.suffix in _NATIVE_SUFFIXES for file in uploaded.rglob("*"))


def not_offered(name: str) -> str:
    """Returns the error for a package that the runtime could include."""
    return (
        f"{name} needs extension modules for WebAssembly, which this runtime lacks. An administrator can add them with "
        f"`millrace runtimes build --with {OFFERABLE[name]}`, followed by `millrace runtimes install` for a running "
        "cluster. Or create a project, and run `millrace build-wheels`"
    )


def explain(root: Path, error: BaseException) -> str | None:
    """Returns what to do about an import that has failed because the runtime cannot load native code."""
    module = _missing_module(error)
    if module is None:
        return None
    if module in sys.stdlib_module_names:
        return f"The module {module!r} does not exist in Millrace's Python, which runs as WebAssembly"
    if module in OFFERABLE:
        return not_offered(module)
    return explain_native(root, module)


def explain_native(root: Path, module: str) -> str | None:
    """Returns what to do if the application has a module only as native code."""
    top = module.partition(".")[0]
    for folder in _folders(root):
        file = native_file(folder, module)
        if file is None:
            continue
        if top in OFFERABLE:
            return not_offered(top)
        return (
            f"The package {_owner(folder, file) or top} needs its extension module {file}, but the sandbox cannot load "
            "native code. Use a pure-Python package instead, or give a project a wheel for WASI and run `millrace build`"
        )
    return None


def native_file(folder: Path, module: str) -> str | None:
    """Returns the relative path of a module's native code, unless the module also has source code."""
    path = folder.joinpath(*module.split("."))
    if (path / "__init__.py").is_file() or path.with_suffix(".py").is_file():
        return None

    for file in path.parent.glob(f"{path.name}.*"):
        if file.suffix in _NATIVE_SUFFIXES:
            return file.relative_to(folder).as_posix()
    return None


def _folders(root: Path) -> list[Path]:
    return [root, root / "packages"]


def _listed_files(record: Path) -> list[str]:
    lines = record.read_text("utf-8", errors="replace").splitlines()
    return [row[0] for row in csv.reader(lines) if row]


def _missing_module(error: BaseException) -> str | None:
    """Returns the module whose absence has caused an error."""
    seen = set()
    cause: BaseException | None = error

    while cause is not None and id(cause) not in seen:
        seen.add(id(cause))
        if isinstance(cause, ModuleNotFoundError) and cause.name:
            return cause.name
        if isinstance(cause, ImportError) and (name := getattr(cause, "name_from", None)):
            return f"{cause.name}.{name}"

        # Packages replace the error with their own advice. Any other error in a handler belongs to a fallback.
        cause = cause.__cause__ or (cause.__context__ if isinstance(cause, ImportError) else None)
    return None


def _owner(folder: Path, file: str) -> str | None:
    """Returns the name and version of the package that has installed a file."""
    for record in folder.glob("*.dist-info/RECORD"):
        if file in _listed_files(record):
            return " ".join(release_of(record.parent))
    return None
