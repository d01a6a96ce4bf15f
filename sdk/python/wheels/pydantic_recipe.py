"""Builds pydantic-core. Needs Rust with the target ``wasm32-wasip1``."""

import os
import shutil
import subprocess
from pathlib import Path

TARGET = "wasm32-wasip1"

INTERPRETER = """\
implementation=CPython
version=3.14
pointer_width=32
suppress_build_script_link_lines=true
"""
"""What PyO3 would otherwise ask the interpreter."""


def build(source: Path, work: Path) -> Path:
    """Returns the folder that has the built package."""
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
    subprocess.run([*cargo, "--", "-Clink-self-contained=no", f"-L{work}", *shared], cwd=source, env=environment, check=True)
    module = source / "python/pydantic_core/_pydantic_core.cpython-314-wasm32-wasi.so"
    shutil.copy(work / TARGET / "release/_pydantic_core.wasm", module)
    return source / "python"
