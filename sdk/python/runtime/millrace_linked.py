"""Imports the extension modules that were linked into the runtime.

Each has left an empty file among the application's files. The linker knows the module by that file's path below ``ROOT``.
"""

import os
import sys
from importlib.machinery import (
    BYTECODE_SUFFIXES,
    SOURCE_SUFFIXES,
    ExtensionFileLoader,
    FileFinder,
    ModuleSpec,
    SourceFileLoader,
    SourcelessFileLoader,
)
from pathlib import Path
from types import ModuleType

import millrace_numpy
import millrace_packages

ROOT = "/0"
"""Where componentize-py mounts the first folder of its Python path."""

_SUFFIXES = [".cpython-314-wasm32-wasi.so", ".abi3.so"]
"""The endings of the files that componentize-py links."""

_PURE_LOADERS = [(SourceFileLoader, SOURCE_SUFFIXES), (SourcelessFileLoader, BYTECODE_SUFFIXES)]


class LinkedLoader(ExtensionFileLoader):
    """Loads a linked module."""

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        """Opens the linked module instead of the file."""
        return super().create_module(ModuleSpec(spec.name, self, origin=ROOT + self.path))

    def exec_module(self, module: ModuleType) -> None:
        """Initializes the module."""
        super().exec_module(module)
        if self.name == millrace_numpy.SEEDING_MODULE:
            millrace_numpy.note_seeds(module)


class _Finder(FileFinder):
    def find_spec(self, name: str, target: ModuleType | None = None) -> ModuleSpec | None:
        """Ignores native code that was not linked, so that a package can fall back to its Python code."""
        spec = super().find_spec(name, target)
        if spec is not None and isinstance(spec.loader, LinkedLoader) and os.path.getsize(spec.loader.path) > 0:
            spec = FileFinder(self.path, *_PURE_LOADERS).find_spec(name, target)

        # A folder of type stubs may have the name of a native module. It would be imported as an empty namespace.
        is_namespace = spec is not None and spec.loader is None
        if is_namespace and millrace_packages.native_file(Path(self.path), name.rpartition(".")[2]):
            return None
        return spec


def install() -> None:
    """Has imports from folders find linked modules."""
    sys.path_hooks.insert(0, _Finder.path_hook((LinkedLoader, _SUFFIXES), *_PURE_LOADERS))
