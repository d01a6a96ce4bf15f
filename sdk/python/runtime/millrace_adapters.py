"""Adapts modules to the sandbox when they are imported. Most applications never import them, and so pay nothing."""

import importlib
import sys
from collections.abc import Sequence
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any, cast

_ADAPTERS = {
    "anyio._backends._asyncio": ("millrace_anyio", "adapt"),
    "asyncio": ("millrace_asyncio", "adapt"),
    "concurrent.futures.thread": ("millrace_executors", "adapt"),
    "http.client": ("millrace_http", "adapt_client"),
    "httpx._transports.default": ("millrace_httpx", "adapt"),
    "httpx2._transports.default": ("millrace_httpx", "adapt"),
    "multiprocessing.connection": ("millrace_threads", "adapt_multiprocessing"),
    "sqlite3.dbapi2": ("millrace_sqlite", "adapt"),
    "urllib3.connectionpool": ("millrace_http", "adapt_pools"),
}
"""For each module, the module and the name of the function that adapts it."""


class _Adapting:
    """Wraps a module's loader."""

    def __init__(self, loader: Any) -> None:
        self._loader = loader

    def __getattr__(self, name: str) -> Any:
        return getattr(self._loader, name)

    def exec_module(self, module: ModuleType) -> None:
        self._loader.exec_module(module)

        home, function = _ADAPTERS[module.__name__]
        getattr(importlib.import_module(home), function)(module)


class Finder(MetaPathFinder):
    """Has to come before the finders that really find modules."""

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None) -> ModuleSpec | None:
        """Finds a module that has an adapter by the other finders."""
        if name not in _ADAPTERS:
            return None

        others = [finder for finder in sys.meta_path if finder is not self]
        spec = next(filter(None, (finder.find_spec(name, path, target) for finder in others)), None)
        if spec is not None:
            spec.loader = cast(Loader, _Adapting(spec.loader))
        return spec
