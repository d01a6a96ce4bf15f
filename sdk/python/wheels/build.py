"""Builds a wheel for WASI from a package's published source, and puts it into the folder ``wheels``.

usage: build.py jiter-VERSION.tar.gz | numpy-VERSION.tar.gz | pydantic_core-VERSION.tar.gz
"""

import base64
import hashlib
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path

import numpy_recipe
import rust_recipes

RECIPES = {"jiter": rust_recipes.build_jiter, "numpy": numpy_recipe.build, "pydantic_core": rust_recipes.build_pydantic_core}
"""Each gets the unpacked source and an empty folder, and returns the folder that has the built package."""

TAG = "cp314-cp314-wasi_0_0_0_wasm32"


def write_wheel(release: str, metadata: bytes, built: Path) -> Path:
    """Packs the files of a folder."""
    files = {path.relative_to(built).as_posix(): path.read_bytes() for path in sorted(built.rglob("*")) if path.is_file()}
    info = f"{release}.dist-info"
    files[f"{info}/METADATA"] = metadata
    files[f"{info}/WHEEL"] = f"Wheel-Version: 1.0\nGenerator: millrace\nRoot-Is-Purelib: false\nTag: {TAG}\n".encode()
    record = ""
    for name, content in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
        record += f"{name},sha256={digest},{len(content)}\n"
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()
    wheel = Path("wheels", f"{release}-{TAG}.whl")
    wheel.parent.mkdir(exist_ok=True)
    with zipfile.ZipFile(wheel, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return wheel


def main(arguments: list[str]) -> None:
    """Builds the wheel, and prints its path."""
    release = Path(arguments[0]).name.removesuffix(".tar.gz") if len(arguments) == 1 else ""
    recipe = RECIPES.get(release.partition("-")[0])
    if recipe is None:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as folder:
        with tarfile.open(arguments[0]) as archive:
            archive.extractall(folder, filter="data")
        source, work = Path(folder, release), Path(folder, "work")
        work.mkdir()
        print(write_wheel(release, (source / "PKG-INFO").read_bytes(), recipe(source, work)))


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except (OSError, subprocess.CalledProcessError, tarfile.TarError) as error:
        sys.exit(f"the wheel was not built: {error}")
