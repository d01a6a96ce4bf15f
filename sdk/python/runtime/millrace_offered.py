"""Imports the packages that ``millrace runtimes build --with`` has added to the runtime.

Their modules are compiled while the runtime is built, but run only when an application imports them. Running them into the
snapshot would fix their dependencies before the application's own versions are known.
"""

import marshal
import re
import sys
import zlib
from collections.abc import Iterator, Sequence
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path
from types import ModuleType
from typing import Any

import millrace_linked
import millrace_packages
from millrace_warnings import warn_once

_FOLDER = "/.millrace/packages"
"""Where the packages appear to be. The files exist only while the runtime is built, below the linker's root."""

_WARNINGS = {
    "numpy": "NumPy's default integer has 32 bits in WebAssembly, and overflows silently. Use dtype=np.int64 and "
    "astype(np.int64) for large numbers, such as timestamps and sums"
}


class Offer(MetaPathFinder, Loader):
    """The packages of a folder, in memory. Each has one top-level module, which has the package's name."""

    def __init__(self, folder: Path) -> None:
        self.versions: dict[str, str] = {}
        self._metadata: dict[str, bytes] = {}
        self._paths: dict[str, str] = {}
        self._code: dict[str, bytes] = {}
        self._chosen: set[str] = set()

        for info in folder.glob("*.dist-info"):
            name, version = millrace_packages.release_of(info)
            self.versions[name] = version
            self._metadata[name] = zlib.compress((info / "METADATA").read_bytes())

        for file in sorted([*folder.rglob("*.py"), *folder.rglob("*.so")]):
            self._add_module(file, file.relative_to(folder).as_posix())

    def _add_module(self, file: Path, relative: str) -> None:
        name = relative.partition(".")[0].removesuffix("/__init__").replace("/", ".")
        path = f"{_FOLDER}/{relative}"
        self._paths[name] = path
        if file.suffix == ".py":
            code = compile(file.read_bytes(), path, "exec", dont_inherit=True)
            self._code[name] = zlib.compress(marshal.dumps(code))

    def choose(self, root: Path) -> None:
        """Decides which packages an application gets from here, and warns if it has asked for other versions."""
        uploaded = millrace_packages.versions(root)
        uses_our_pydantic = millrace_packages.find(root, "pydantic") and millrace_packages.needs_offer(root, "pydantic")

        for name, version in sorted(self.versions.items()):
            asked = uploaded.get(name, version)
            if name in millrace_packages.OFFERABLE:
                is_chosen = millrace_packages.needs_offer(root, name)
            else:
                # The other packages are pydantic's dependencies. Uploaded packages may need newer ones.
                is_too_old = uses_our_pydantic and _numbers(asked) < _numbers(version)
                is_chosen = is_too_old or millrace_packages.find(root, name) is None

            if is_chosen:
                self._chosen.add(name)
                if asked != version:
                    warn_once(f"the upload has {name} {asked}, but the job uses the runtime's {name} {version}")

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None) -> ModuleSpec | None:
        """Finds a module of a chosen package."""
        origin = self._paths.get(name)
        if origin is None or name.partition(".")[0] not in self._chosen:
            return None

        loader = self if name in self._code else millrace_linked.LinkedLoader(name, origin)
        spec = ModuleSpec(name, loader, origin=origin)
        spec.has_location = True
        if origin.endswith("/__init__.py"):
            spec.submodule_search_locations = [origin.removesuffix("/__init__.py")]
        return spec

    def exec_module(self, module: ModuleType) -> None:
        """Runs a module's compiled code."""
        warn_about(module.__name__)
        code = marshal.loads(zlib.decompress(self._code[module.__name__]))
        exec(code, vars(module))  # noqa: S102 - this is what a loader does

    def find_distributions(self, context: Any) -> Iterator[Any]:
        """Describes the chosen packages to ``importlib.metadata``."""
        # Most applications never need this large module.
        from importlib.metadata import Distribution

        class Described(Distribution):
            def __init__(self, metadata: bytes) -> None:
                self._metadata = metadata

            def read_text(self, filename: str) -> str | None:
                return zlib.decompress(self._metadata).decode() if filename == "METADATA" else None

            def locate_file(self, path: Any) -> Path:
                return Path(_FOLDER, path)

        for name in sorted(self._chosen):
            if context.name is None or millrace_packages.normalize(context.name) == name:
                yield Described(self._metadata[name])


def _numbers(version: str) -> list[int]:
    return [int(digits) for digits in re.findall(r"\d+", version)]


def warn_about(module: str) -> None:
    """Warns if a module behaves differently in WebAssembly."""
    if module in _WARNINGS:
        warn_once(_WARNINGS[module])


_offer = Offer(Path(millrace_linked.ROOT + _FOLDER))


def has(name: str) -> bool:
    """Returns whether the runtime includes a package."""
    return name in _offer.versions


def install(root: Path) -> None:
    """Lets the application import the packages."""
    if _offer.versions:
        _offer.choose(root)
        sys.meta_path.insert(sys.meta_path.index(PathFinder), _offer)
