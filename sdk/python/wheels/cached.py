"""Builds the wheels that a cache lacks. ``millrace build-wheels`` runs this.

usage: cached.py CACHE RELEASE...

A release is a name with a version, such as ``pydantic_core-2.50.5``.
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

import rust_recipes
import tools


def build(release: str, cache: Path) -> None:
    """Downloads and compiles a release. The cache gets only a complete wheel."""
    with tempfile.TemporaryDirectory(dir=cache, prefix=".building-") as folder:
        work = Path(folder)
        source = tools.download_source(release, work)

        python = Path(sys.executable)
        if release.startswith("numpy-"):
            python = tools.python_for_numpy(work / "python")
        else:
            tools.add_rust_target(rust_recipes.TARGET)

        subprocess.run([python, tools.HERE / "build.py", source], cwd=work, check=True)
        for wheel in work.glob("wheels/*.whl"):
            wheel.replace(cache / wheel.name)


def main(cache: Path, releases: list[str]) -> None:
    """Builds each release that is not cached."""
    # It may name packages for another version of Python than the recipe's.
    os.environ.pop("PYTHONPATH", None)
    cache.mkdir(parents=True, exist_ok=True)

    for release in releases:
        if not any(cache.glob(f"{release}-*.whl")):
            print(f"Compiling {release} for WebAssembly. This takes several minutes.", flush=True)
            build(release, cache)


if __name__ == "__main__":
    try:
        main(Path(sys.argv[1]).absolute(), sys.argv[2:])
    except (tools.Failed, OSError, subprocess.CalledProcessError) as error:
        sys.exit(str(error))
