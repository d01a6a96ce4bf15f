"""The C and C++ compiler that Meson calls for NumPy: Zig's, except that it links a module without any library.

usage: numpy_compiler.py WORK cc|c++ ARGUMENT...
"""

import importlib.resources
import os
import sys
import sysconfig

ZIG = str(importlib.resources.files("ziglang") / "zig")

FLAGS = ["-target", "wasm32-wasi", "-fPIC", "-g0", "-fno-sanitize=all", "-fvisibility=default", "-D_WASI_EMULATED_SIGNAL"]
# numpy_support.c keeps these flags.
FLAGS += ["-DFE_INVALID=1", "-DFE_DIVBYZERO=2", "-DFE_OVERFLOW=4", "-DFE_UNDERFLOW=8"]


def command(work: str, language: str, arguments: list[str]) -> list[str]:
    """Returns the command that stands for a call of the compiler."""
    if "-Wl,--version" in arguments:
        return [ZIG, "wasm-ld", "--version"]
    if "-shared" in arguments:
        inputs = [argument for argument in arguments if argument.endswith((".o", ".a"))]
        shared = ["--shared", "--unresolved-symbols=import-dynamic", "--strip-all", "--gc-sections"]
        return [ZIG, "wasm-ld", *shared, "-o", arguments[arguments.index("-o") + 1], *inputs, f"{work}/libsupport.a"]
    own_headers = sysconfig.get_path("include")
    kept = [
        argument.replace(own_headers, f"{work}/include")
        for argument in arguments
        if argument != "-pthread" and not argument.startswith("-Wl,")
    ]
    return [ZIG, language, *FLAGS, *kept]


if __name__ == "__main__":
    os.execv(ZIG, command(sys.argv[1], sys.argv[2], sys.argv[3:]))
