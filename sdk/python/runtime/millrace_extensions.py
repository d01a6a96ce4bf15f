"""Imports the extension modules that ``millrace build`` has linked into the runtime.

Each has left an empty file among the application's files. The linker knows the module by that file's path below ``/0``.
"""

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
from types import ModuleType

_SUFFIXES = [".cpython-314-wasm32-wasi.so", ".abi3.so"]
"""The endings of the files that componentize-py links."""


class _LinkedLoader(ExtensionFileLoader):
    def create_module(self, spec: ModuleSpec) -> ModuleType:
        """Opens the linked module instead of the file."""
        return super().create_module(ModuleSpec(spec.name, self, origin=f"/0{self.path}"))


def install() -> None:
    """Has imports from folders find linked modules."""
    loaders = [(_LinkedLoader, _SUFFIXES), (SourceFileLoader, SOURCE_SUFFIXES), (SourcelessFileLoader, BYTECODE_SUFFIXES)]
    sys.path_hooks.insert(0, FileFinder.path_hook(*loaders))
