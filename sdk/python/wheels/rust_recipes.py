"""Builds pydantic-core and jiter. Needs Rust with the target ``wasm32-wasip1``."""

import os
import shutil
import subprocess
from pathlib import Path

TARGET = "wasm32-wasip1"

SUFFIX = ".cpython-314-wasm32-wasi.so"

INTERPRETER = """\
implementation=CPython
version=3.14
pointer_width=32
suppress_build_script_link_lines=true
"""
"""What PyO3 would otherwise ask the interpreter."""


def compile_module(crate: Path, work: Path, library: str) -> Path:
    """Compiles a crate that uses PyO3, and returns its extension module."""
    (work / "interpreter").write_text(INTERPRETER)
    # The runtime has the C library, so the module links an empty one and imports its functions.
    (work / "libc.a").write_text("!<arch>\n")
    shared = [f"-Clink-arg={flag}" for flag in ("--experimental-pic", "--shared", "--unresolved-symbols=import-dynamic")]
    environment = {
        **os.environ,
        "CARGO_PROFILE_RELEASE_OPT_LEVEL": "s",
        "CARGO_TARGET_DIR": str(work),
        "PYO3_BUILD_EXTENSION_MODULE": "1",
        "PYO3_CONFIG_FILE": str(work / "interpreter"),
        "RUSTFLAGS": "-Crelocation-model=pic",
    }
    cargo = ["cargo", "rustc", "--locked", "--release", "--lib", "--crate-type=cdylib", f"--target={TARGET}"]
    subprocess.run([*cargo, "--", "-Clink-self-contained=no", f"-L{work}", *shared], cwd=crate, env=environment, check=True)
    return work / TARGET / f"release/{library}.wasm"


def build_pydantic_core(source: Path, work: Path) -> Path:
    """Returns the folder that has the built package."""
    module = compile_module(source, work, "_pydantic_core")
    shutil.copy(module, source / f"python/pydantic_core/_pydantic_core{SUFFIX}")
    return source / "python"


def build_jiter(source: Path, work: Path) -> Path:
    """Returns the folder that has the built package."""
    module = compile_module(source / "crates/jiter-python", work, "jiter_python")

    # The published wheels have this layout. Their build tool generates `__init__.py`, so the source lacks it.
    package = work / "built/jiter"
    package.mkdir(parents=True)
    shutil.copy(module, package / f"jiter{SUFFIX}")
    (package / "__init__.py").write_text("from .jiter import *\nfrom .jiter import __all__\n")
    return package.parent
