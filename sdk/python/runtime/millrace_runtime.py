"""The Python runtime. ``millrace build`` compiles it to one component that all Python applications share.

The application's files are the component's file system. The standard library is read when the component is built, and
becomes part of the component's initial memory.
"""

import gc
import importlib
import json
import os
import sys
import zlib
import zoneinfo
from collections.abc import Mapping, Sequence
from importlib.abc import ExecutionLoader, MetaPathFinder
from importlib.machinery import ModuleSpec, PathFinder
from importlib.util import spec_from_loader
from pathlib import Path
from types import CodeType, ModuleType

import millrace_adapters
import millrace_entropy
import millrace_extensions
import millrace_files
import millrace_hashlib
import millrace_imports
import millrace_locale
import millrace_locals
import millrace_logging
import millrace_native
import millrace_random
import millrace_select
import millrace_socket
import millrace_threads
import millrace_time
import millrace_variables
import millrace_zone
from componentize_py_types import Err
from wit_world.imports import services as imported

from millrace import services
from millrace.application import SOURCE_MARKER, Application, Failed, guarded
from millrace.function_file import application_of

_ENTRY_MODULES = ("app", "lambda_function")
"""The first of these that exists has the application. The second is AWS Lambda's name."""

_WAS_BUILT = json.dumps({"wasBuilt": None})
"""Asks whether this instance is to run operators. If so, the cluster has loaded and checked the same files before."""

_FOLDERS = ["/", "/packages"]
"""Where the application's modules and its third-party packages are."""

_USUAL = ["bisect", "csv", "heapq", "importlib.resources", "logging", "millrace_http", "statistics", "string", "urllib.parse"]
"""Modules that are imported once, here. Any other is compiled anew in each instance that imports it."""

_ON_DEMAND = ["millrace_anyio.py", "millrace_asyncio.py", "millrace_executors.py", "millrace_httpx.py", "millrace_sqlite.py"]
"""Files of this runtime that are stored with the standard library, because few applications need them."""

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


class _StandardLibrary(MetaPathFinder, ExecutionLoader):
    """Imports the standard library from memory."""

    def __init__(self, texts: Mapping[str, bytes]) -> None:
        self._texts = texts

    def _path(self, name: str) -> str | None:
        within = name.replace(".", "/")
        return next((path for path in (f"{within}/__init__.py", f"{within}.py") if path in self._texts), None)

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None) -> ModuleSpec | None:
        """Finds a module, unless the application has one of that name. A folder of data does not count."""
        found = self._path(name)
        top = name.partition(".")[0]
        if found is None or os.path.isfile(f"/{top}.py") or os.path.isfile(f"/{top}/__init__.py"):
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
        return zlib.decompress(self._texts[self.get_filename(name)]).decode()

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

    for name in _ON_DEMAND:
        found[name] = zlib.compress(Path(__file__).with_name(name).read_bytes())
    return found


def _request(text: str) -> str:
    try:
        answer: str = imported.request(text)
    except Err as error:
        raise services.ServiceError(error.value) from None
    return answer


millrace_zone.install()
millrace_time.install()
millrace_locale.install()
millrace_hashlib.install()
millrace_files.install()
millrace_logging.install()
millrace_locals.install()
millrace_threads.install()
millrace_socket.install()
millrace_select.install()
# It imports `socket`, so it has to come after these.
sys.modules["ssl"] = sys.modules["_ssl"] = importlib.import_module("millrace_ssl")
for _name in _USUAL:
    importlib.import_module(_name)
sys.meta_path.insert(sys.meta_path.index(PathFinder), _StandardLibrary(_standard_library()))
sys.meta_path.insert(0, millrace_adapters.Finder())
zoneinfo.reset_tzpath([millrace_zone.FOLDER])
services.request = _request
# These variables belong to the compiler.
os.environ.clear()

_application = Application(lambda _env, _args: None)
_has_been_called = False


def _load() -> Application:
    """Imports the entry module and returns its application."""
    entry = next((name for name in _ENTRY_MODULES if os.path.isfile(f"/{name}.py")), None)
    if entry is None:
        raise ValueError("there is no app.py among the component's files: list it in `files` of millrace.toml")

    millrace_variables.update()
    sys.path[:] = _FOLDERS
    millrace_extensions.install()
    sys.path_importer_cache.clear()
    sys.dont_write_bytecode = True

    # The check would be a large part of each task's start, and of each wake from a rest.
    if os.path.exists(SOURCE_MARKER) and not json.loads(services.request(_WAS_BUILT)):
        millrace_imports.check(Path("/"), f"{entry}.py")

    return application_of(importlib.import_module(entry))


def _prepare_for_calls() -> None:
    """Replaces what the host provides only while the application loads: constant random numbers, and stand-ins for secrets."""
    global _has_been_called
    millrace_random.seed_anew()
    guarded(millrace_variables.update)
    _has_been_called = True


class Functions:
    """The interface ``functions``. Each call creates a new object, so it cannot hold any state."""

    def build(self, context: str) -> str:
        """Loads the application and returns its plan."""
        global _application
        try:
            with millrace_random.noting_seeds(), millrace_entropy.watching():
                _application = guarded(_load)
                return _application.build(context)
        except Failed as error:
            raise Err(error.value) from None

    def call(self, function: int, input: str) -> str:
        """Calls a function of the plan."""
        try:
            if not _has_been_called:
                _prepare_for_calls()
            return _application.call(function, input)
        except Failed as error:
            raise Err(error.value) from None


# Instances share each page of the snapshot until they write to it. A garbage collection would write to every object that
# it visits, and new objects would be scattered over the gaps between the old ones.
gc.collect()
gc.freeze()
millrace_native.fill_gaps()
