"""Runs pip so that it resolves dependencies for the runtime's Python, whichever Python this is. It takes pip's arguments.

``--python-version`` is not enough: pip still evaluates markers for this interpreter, and refuses packages that come as source.
"""

import importlib
import sys
from typing import Any

VERSION = "3.14.0"
PLATFORM = "wasi_0_0_0_wasm32"

MARKERS = {
    "implementation_name": "cpython",
    "implementation_version": VERSION,
    "os_name": "posix",
    "platform_machine": "wasm32",
    "platform_python_implementation": "CPython",
    "platform_release": "0.0.0",
    "platform_system": "wasi",
    "platform_version": "0.0.0",
    "python_full_version": VERSION,
    "python_version": VERSION.rpartition(".")[0],
    "sys_platform": "wasi",
}
"""The runtime's values of the markers in requirements."""


def replace(module: str, name: str, by: Any) -> Any:
    """Replaces a function of pip, and returns the original."""
    try:
        names = vars(importlib.import_module(f"pip.{module}"))
        original, names[name] = names[name], by
    except (ImportError, KeyError):
        sys.exit(f"the build cannot use this pip, which lacks {module}.{name}: run `{sys.executable} -m pip install 'pip<27'`")
    return original


def main(arguments: list[str]) -> int:
    """Returns pip's exit code."""

    def wheel_tags(**_asked: Any) -> list[Any]:
        # A wheel for this machine comes last. Its package may do without the native code, or have another wheel.
        version = MARKERS["python_version"].replace(".", "")
        return [*supported(version, [PLATFORM], "cp", [f"cp{version}"]), *supported(), *supported(version)]

    supported = replace("_internal.models.target_python", "get_supported", wheel_tags)
    # Older versions of pip compare Requires-Python with this interpreter, in spite of the option.
    numbers = tuple(map(int, VERSION.split(".")))
    python: Any = replace("_internal.resolution.resolvelib.factory", "RequiresPythonCandidate", lambda _: python(numbers))
    replace("_vendor.packaging.markers", "default_environment", MARKERS.copy)
    replace("_internal.cli.cmdoptions", "check_dist_restriction", lambda *_, **__: None)
    code: int = importlib.import_module("pip._internal.cli.main").main([*arguments, f"--python-version={VERSION}"])
    return code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
