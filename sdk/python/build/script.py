"""Installs the dependencies that ``app.py`` declares in a ``# /// script`` block (PEP 723). Commands that upload source run this.

usage: script.py CACHE

The current folder has the files of the upload. If they need the dependencies, this prints the folder whose subfolder
``packages`` has them. An application that works without them may have been deployed before Millrace installed any. It
must keep its digest, so it gets none.

Each list of dependencies is installed once. Otherwise a new release of a package would turn a repeated deployment into an upgrade.
"""

import ast
import hashlib
import importlib
import re
import shutil
import sys
import tempfile
import tomllib
from collections.abc import Iterable, Iterator
from importlib.metadata import distributions
from pathlib import Path

import install
import modules
import pip_for_runtime
from millrace_statements import unguarded_imports

ENTRY = Path("app.py")

SDK = re.compile(r"millrace([-_.]sdk)?(?![\w.-])", re.IGNORECASE)
"""A dependency that the runtime provides."""

NATIVE_ADVICE = (
    "Use pure Python packages. If a package can do without its native code, run `pip install --target . NAME` beside the file, "
    "and upload a ZIP of the folder"
)


def declared(source: str) -> list[str]:
    """Returns the dependencies that a file declares."""
    blocks = re.findall(r"^# /// script\n((?:#(?: .*)?\n)*?)# ///$", source, re.MULTILINE)
    if len(blocks) > 1:
        raise install.Failed("the file has several `# /// script` blocks: merge them into one")
    if not blocks:
        raise install.Failed("the `# /// script` block must consist of comments, and end with the line `# ///`")

    try:
        metadata = tomllib.loads("\n".join(line[2:] for line in blocks[0].splitlines()))
    except tomllib.TOMLDecodeError as error:
        raise install.Failed(f"the `# /// script` block is not valid TOML: {error}") from None

    # Ignoring them would install a namesake of a private package from the public index.
    if {"extra-index-url", "index", "index-url", "sources"} & set(metadata.get("tool", {}).get("uv", {})):
        raise install.Failed("pip cannot use the indexes and sources of `tool.uv`: remove them, and set PIP_INDEX_URL")

    if "requires-python" in metadata:
        check_python(str(metadata["requires-python"]))

    dependencies = metadata.get("dependencies", [])
    if not isinstance(dependencies, list) or not all(isinstance(entry, str) for entry in dependencies):
        raise install.Failed('`dependencies` in the `# /// script` block must be a list of strings, such as ["requests"]')
    return sorted(entry.strip() for entry in dependencies if not SDK.match(entry.strip()))


def check_python(required: str) -> None:
    """Warns if ``requires-python`` excludes the runtime's version."""
    try:
        versions = importlib.import_module("pip._vendor.packaging.specifiers").SpecifierSet(required)
    except ImportError:
        # A file without dependencies needs no pip.
        return
    except ValueError:
        raise install.Failed('`requires-python` in the `# /// script` block must be a range, such as ">=3.11"') from None

    if pip_for_runtime.VERSION not in versions:
        print(f"warning: the file requires Python {required}, but will run on {pip_for_runtime.VERSION}", file=sys.stderr)


def required_names(path: Path) -> Iterator[list[str]]:
    """Yields the parts of each name that a file cannot do without."""
    statements: Iterable[ast.AST]
    try:
        statements = unguarded_imports(ast.parse(path.read_bytes()))
    except (SyntaxError, ValueError):
        statements = modules.nodes(path)
    return modules.names_in(statements, path.parent.parts)


def is_missing(parts: list[str]) -> bool:
    """Returns whether neither the runtime nor the upload has a module."""
    if not parts or parts[0] in modules.PROVIDED:
        return False
    return not any(Path(folder, parts[0] + end).exists() for folder in (".", "packages") for end in ("", ".py"))


def needs_packages() -> bool:
    """Returns whether the application would fail without further packages."""
    found, waiting = {ENTRY}, [ENTRY]
    while waiting:
        for parts in required_names(waiting.pop()):
            if is_missing(parts):
                return True
            new = set(modules.files_of(parts)) - found
            found |= new
            waiting += new
    return False


def is_only_function() -> bool:
    """Returns whether no file can define an application. Releases that installed no packages rejected such an upload."""
    sources = (path.read_bytes().lower() for path in Path().rglob("*.py"))
    return not any(b"millrace" in source and b"application" in source for source in sources)


def leave_to_runtime(folder: Path) -> None:
    """Removes the packages that only a runtime can provide. Their metadata stays, so that the runtime can compare versions."""
    for package in list(distributions(path=[str(folder)])):
        if install.name_of(package) in install.HAVE_RECIPES:
            for file in package.files or ():
                if file.name != "METADATA" and ".." not in file.parts:
                    (folder / file).unlink(missing_ok=True)


def installed(dependencies: list[str], cache: Path) -> Path:
    """Returns the folder of an installation, which is made unless it is cached."""
    wanted = "".join(f"{entry}\n" for entry in dependencies)
    folder = cache / hashlib.sha256(wanted.encode()).hexdigest()

    # A package on this machine may have changed since.
    if "file:" in wanted:
        shutil.rmtree(folder, ignore_errors=True)
    if folder.is_dir():
        return folder

    cache.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=cache, prefix=".installing-") as scratch:
        packages = Path(scratch, "draft/packages")
        install.resolve(wanted, packages)
        leave_to_runtime(packages)
        install.remove_native_code(packages, [], NATIVE_ADVICE)
        install.remove_local_paths(packages)

        releases = sorted(f"{package.name} {package.version}" for package in distributions(path=[str(packages)]))
        try:
            packages.parent.rename(folder)
        except OSError:
            # Another command may have finished the same installation meanwhile.
            if not folder.is_dir():
                raise

    print(f"Installed {', '.join(releases)}.", file=sys.stderr)
    return folder


def main(cache: Path) -> None:
    """Prints the folder of the dependencies, if the upload gets them."""
    is_needed = needs_packages()
    if is_needed or is_only_function():
        dependencies = declared(ENTRY.read_text("utf-8-sig", errors="replace"))
        try:
            if dependencies:
                print(installed(dependencies, cache))
        except install.Failed as error:
            if is_needed:
                raise
            print(f"warning: the file runs without its dependencies, which cannot be installed: {error}", file=sys.stderr)
        return

    if optional := sorted({parts[0] for parts in modules.imported_names(ENTRY) if is_missing(parts)}):
        print(
            f"warning: the declared dependencies were not installed, because the imports of {', '.join(optional)} look "
            "optional. To install them, use a plain import statement outside any `try` or `if`",
            file=sys.stderr,
        )


if __name__ == "__main__":
    try:
        main(Path(sys.argv[1]))
    except (install.Failed, OSError) as error:
        sys.exit(str(error))
