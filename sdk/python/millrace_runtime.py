"""The Python runtime. ``millrace build`` compiles it to one component that all Python applications share.

A component has no file system. So ``build`` receives the application's modules. The standard library is read when
the component is built, and becomes part of the component's initial memory.
"""

import json
import os
import random
import sys
import zlib
from collections.abc import Mapping, Sequence
from importlib.abc import ExecutionLoader, MetaPathFinder
from importlib.machinery import ModuleSpec
from importlib.util import spec_from_loader
from pathlib import Path
from types import CodeType, ModuleType

from componentize_py_types import Err

from millrace.application import Application, Failed, guarded

_PACKAGES = "packages/"
"""The folder of third-party packages, beside the application's modules."""

_LEFT_OUT = {
    "__pycache__",
    "ensurepip",
    "idlelib",
    "lib2to3",
    "pydoc_data",
    "site-packages",
    "test",
    "tests",
    "tkinter",
    "turtledemo",
}
"""Folders of the standard library that applications do not need."""


class _Modules(MetaPathFinder, ExecutionLoader):
    """Imports modules from memory."""

    def __init__(self, texts: Mapping[str, str | bytes], folders: Sequence[str]) -> None:
        self._texts = texts
        self._folders = folders

    def _path(self, name: str) -> str | None:
        within = name.replace(".", "/")
        paths = (f"{folder}{within}{end}" for folder in self._folders for end in ("/__init__.py", ".py"))
        return next((path for path in paths if path in self._texts), None)

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None) -> ModuleSpec | None:
        """Finds a module."""
        found = self._path(name)
        if found is None:
            return None
        spec = spec_from_loader(name, self, origin=found, is_package=found.endswith("/__init__.py"))
        if spec is not None:
            spec.has_location = True
        return spec

    def get_filename(self, name: str) -> str:
        """Returns the path that tracebacks show."""
        path = self._path(name)
        if path is None:
            raise ImportError(f"there is no module {name}", name=name)
        return path

    def get_source(self, name: str) -> str:
        """Returns the source code of a module."""
        text = self._texts[self.get_filename(name)]
        return text if isinstance(text, str) else zlib.decompress(text).decode()

    def get_code(self, name: str) -> CodeType:
        """Returns the compiled code of a module."""
        return self.source_to_code(self.get_source(name), self.get_filename(name))


def _standard_library() -> dict[str, bytes]:
    # `json` shows where the library is. `os` does not, because it is frozen.
    library = Path(json.__file__).parent.parent
    found = {}
    for folder, folders, files in os.walk(library):
        folders[:] = [name for name in folders if name not in _LEFT_OUT]
        for path in (Path(folder, name) for name in files if name.endswith(".py")):
            found[path.relative_to(library).as_posix()] = zlib.compress(path.read_bytes())
    return found


sys.meta_path.append(_Modules(_standard_library(), [""]))

_application = Application(lambda _env, _args: None)


def _load(files: dict[str, str]) -> Application:
    """Imports the module ``app`` and returns its application."""
    if "app.py" not in files:
        raise ValueError(f"there is no app.py among the component's files: {', '.join(files) or 'none'}")
    sys.meta_path.insert(0, _Modules(files, ["", _PACKAGES]))
    import app

    found = [value for value in vars(app).values() if isinstance(value, Application)]
    if len(found) != 1:
        raise ValueError(f"app.py has {len(found)} functions marked with @application, but needs exactly one")
    return found[0]


class Functions:
    """The interface ``functions``. Each call creates a new object, so it cannot hold any state."""

    def build(self, context: str) -> str:
        """Loads the application and returns its plan."""
        global _application
        # Otherwise every instance would start with the random state captured at build time.
        random.seed()
        try:
            _application = guarded(lambda: _load(json.loads(context)["files"]))
            return _application.build(context)
        except Failed as error:
            raise Err(error.value) from None

    def call(self, function: int, input: str) -> str:
        """Calls a function of the plan."""
        try:
            return _application.call(function, input)
        except Failed as error:
            raise Err(error.value) from None
