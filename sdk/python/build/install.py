"""Installs the dependencies of the project in the current folder for its component. ``millrace build`` runs this.

usage: install.py FOLDER [WHEEL_CACHE]
       install.py --missing-wheels WHEEL_CACHE

Native code cannot run in a component. A package that has some is replaced by its wheel for WASI or its pure wheel, or
does without. Otherwise the build fails.

After an installation, FOLDER.check.py is an application that imports the packages. The build runs it, and then removes it.

The second form prints the releases that ``millrace build-wheels`` has to compile.
"""

import hashlib
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
import zipfile
from importlib.metadata import Distribution, PackagePath, distributions
from pathlib import Path

HERE = Path(__file__).parent

NATIVE = {".so", ".pyd", ".dylib", ".dll"}

TOOLS = re.compile(r"(-e\s+)?(componentize[-_]py\b|millrace[-_]sdk\b|\S*\.millrace/sdk/python\b)", re.IGNORECASE)
"""Requirements that the project needs to build and to test, but its component does not."""

HAVE_FALLBACKS = {
    "fastavro",
    "frozenlist",
    "markupsafe",
    "msgpack",
    "multidict",
    "pyrsistent",
    "pyyaml",
    "rpds-py",
    "simplejson",
    "wrapt",
    "yarl",
}
"""Packages whose native code only makes them faster, or for which the runtime has a replacement."""

STRAYS = {"benchmarks", "bin", "conftest", "doc", "docs", "example", "examples", "scripts", "setup", "test", "tests"}
"""Modules that packages install by mistake."""

HAVE_RECIPES = {"jiter", "numpy", "pydantic-core"}
"""Packages that ``millrace build-wheels`` can compile."""

ADVICE = {
    **dict.fromkeys(HAVE_RECIPES, "run `millrace build-wheels` once, which compiles it for WebAssembly and caches it"),
    "pandas": "use csv, collections and statistics",
    "orjson": "use json",
    "ujson": "use json",
    "regex": "use re",
    "lxml": "use xml.etree.ElementTree",
    "confluent-kafka": "use millrace.kafka",
}

PROJECT_ADVICE = (
    "Use pure Python packages, or put WASI wheels of exactly these versions into the directory `wheels`. List "
    "packages that only tests need in another file. If a package can do without its native code, run "
    "`pip install --target packages NAME` and add `packages` to `files` in millrace.toml"
)


class Failed(Exception):
    """The build cannot go on."""


def requirements() -> str:
    """Returns the project's dependencies as the text of a requirements file."""
    lines = []
    if (project := Path("pyproject.toml")).is_file():
        lines += tomllib.loads(project.read_text(encoding="utf-8")).get("project", {}).get("dependencies", [])
    if (listed := Path("requirements.txt")).is_file():
        lines += listed.read_text(encoding="utf-8-sig").replace("\\\n", " ").splitlines()
    return "".join(f"{line}\n" for line in map(str.strip, lines) if line and not line.startswith("#") and not TOOLS.match(line))


def pip(*arguments: str | Path) -> subprocess.CompletedProcess[str]:
    """Runs pip."""
    program: list[str | Path] = [HERE / "pip_for_runtime.py"] if arguments[0] == "install" else ["-m", "pip"]
    command = [sys.executable, *program, "--disable-pip-version-check", "--quiet", "--no-input", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def name_of(package: Distribution) -> str:
    """Returns the normalized name of a package."""
    return re.sub(r"[-_.]+", "-", package.name).lower()


def release_of(package: Distribution) -> str:
    """Returns the name and version of a package as they appear in file names."""
    return f"{name_of(package).replace('-', '_')}-{package.version}"


def native_files(package: Distribution) -> list[PackagePath]:
    """Returns the compiled libraries of a package."""
    return [file for file in package.files or () if NATIVE.intersection(file.suffixes)]


def use_other_wheel(package: Distribution, folder: Path, caches: list[Path]) -> bool:
    """Unpacks a package's wheel for WASI or for all platforms over it, if the project, the cache or the index has one."""
    pattern = f"{release_of(package)}-cp314-cp314-wasi_0_0_0_wasm32.whl"
    wheels = [wheel for place in (Path("wheels"), *caches) for wheel in place.glob(pattern)]

    with tempfile.TemporaryDirectory() as downloads:
        if not wheels:
            fitting = ["--platform=wasi_0_0_0_wasm32", "--python-version=3.14", "--only-binary=:all:", "--find-links=wheels"]
            pip("download", "--no-deps", *fitting, "--dest", downloads, f"{package.name}=={package.version}")
            wheels = list(Path(downloads).glob("*.whl"))
        if wheels:
            with zipfile.ZipFile(wheels[0]) as archive:
                archive.extractall(folder)
    return bool(wheels)


def remove_native_code(folder: Path, caches: list[Path], advice: str = PROJECT_ADVICE) -> None:
    """Removes native code from the packages in a folder, and fails if one of them needs it."""
    refused = []
    for package in list(distributions(path=[str(folder)])):
        name, native = name_of(package), native_files(package)
        for file in native:
            (folder / file).unlink(missing_ok=True)
        if native and name not in HAVE_FALLBACKS and not use_other_wheel(package, folder, caches):
            refused.append(
                f"  {package.name} {package.version} ({native[0].name}){'; ' + ADVICE[name] if name in ADVICE else ''}"
            )
    if refused:
        raise Failed("\n".join(["these packages have native code, which cannot run in WebAssembly:", *sorted(refused), advice]))


def remove_local_paths(folder: Path) -> None:
    """Removes the files of an installation that name paths of this machine."""
    shutil.rmtree(folder / "bin", ignore_errors=True)
    for name in ("RECORD", "direct_url.json"):
        for record in folder.glob(f"*.dist-info/{name}"):
            record.unlink()


def modules(package: Distribution) -> list[str]:
    """Returns the module that has a package's name, or else all its outermost public ones."""
    sources = {file.parts for file in package.files or () if file.suffix == ".py"}
    found = set()
    for parts in sources:
        # A folder without `__init__.py` is a namespace, such as `google`, whose import runs nothing.
        depth = next((depth for depth in range(1, len(parts)) if (*parts[:depth], "__init__.py") in sources), len(parts))
        names = [part.removesuffix(".py") for part in parts[:depth]]
        if all(name.isidentifier() and not name.startswith("_") for name in names) and names[0] not in STRAYS:
            found.add(".".join(names))
    own = re.sub(r"[-_.]+", "_", package.name).lower()
    return [name for name in found if name.replace(".", "_").lower() == own][:1] or sorted(found)


def resolve(wanted: str, folder: Path) -> None:
    """Has pip install requirements into an empty folder, with any native code that they have."""
    # The file has to be in the project, because its paths and those of `-r` are relative to it.
    with tempfile.NamedTemporaryFile("w", dir=".", prefix=".requirements-", encoding="utf-8") as file:
        file.write(wanted)
        file.flush()
        done = pip("install", "--no-compile", "--no-warn-conflicts", "--target", folder, "--requirement", file.name)
    if done.returncode != 0:
        raise Failed(f"pip cannot install the dependencies for Python 3.14:\n{done.stderr.strip()}")


def missing_wheels(caches: list[Path]) -> list[str]:
    """Returns the releases among the project's dependencies that have a recipe, but no wheel for WASI."""
    wanted = requirements()
    if not wanted:
        return []

    with tempfile.TemporaryDirectory() as folder:
        resolve(wanted, Path(folder))
        return sorted(
            release_of(package)
            for package in list(distributions(path=[folder]))
            if name_of(package) in HAVE_RECIPES and not use_other_wheel(package, Path(folder), caches)
        )


def install(wanted: str, folder: Path, caches: list[Path]) -> dict[str, list[str]]:
    """Installs requirements into an empty folder. Returns the modules of each package."""
    resolve(wanted, folder)
    installed = {f"{package.name} {package.version}": modules(package) for package in distributions(path=[str(folder)])}
    remove_native_code(folder, caches)
    remove_local_paths(folder)
    return dict(sorted(installed.items()))


def main(folder: Path, caches: list[Path]) -> None:
    """Installs the dependencies, unless the folder has them already."""
    wanted = requirements()
    stamp = folder.with_name(f"{folder.name}.installed")
    check = folder.with_name(f"{folder.name}.check.py")
    inputs = [*sorted(HERE.glob("*.py")), *sorted(Path("wheels").glob("*.whl"))]
    digest = hashlib.sha256(b"".join([wanted.encode(), *map(Path.read_bytes, inputs)])).hexdigest()
    # The same line may stand for something else next time if it names a file or a folder.
    is_local = re.search(r"^[-.]|file:|^[^:#\n]*(/|\.(whl|zip|tar\.gz)\b)", wanted, re.MULTILINE)
    if folder.is_dir() and stamp.is_file() and stamp.read_text() == digest and not is_local:
        return
    stamp.unlink(missing_ok=True)
    check.unlink(missing_ok=True)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    if wanted and (installed := install(wanted, folder, caches)):
        source = (HERE / "imports.py").read_text(encoding="utf-8")
        check.write_text(f"{source}\n\nPACKAGES.update({installed!r})\n", encoding="utf-8")
    stamp.write_text(digest)


if __name__ == "__main__":
    try:
        wheel_caches = [Path(name) for name in sys.argv[2:]]
        if sys.argv[1] == "--missing-wheels":
            print(*missing_wheels(wheel_caches))
        else:
            main(Path(sys.argv[1]), wheel_caches)
    except (Failed, tomllib.TOMLDecodeError) as error:
        sys.exit(str(error))
