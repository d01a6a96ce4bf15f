"""How the runtime imports packages that were installed for Linux, and when it prefers its own. These tests need no cluster."""

import importlib
import importlib.metadata
import sys

import millrace_linked
import millrace_offered
import millrace_packages
import millrace_warnings
import pytest

LINUX = "cpython-311-x86_64-linux-gnu.so"


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def package(name, version, origin, *other_files):
    files = {f"{name}/__init__.py": f"ORIGIN = {origin!r}", **dict.fromkeys(other_files, "")}
    return {**files, f"{name}-{version}.dist-info/METADATA": f"Name: {name}\nVersion: {version}\n"}


@pytest.fixture
def root(tmp_path, monkeypatch):
    """Returns the folder of an upload. Imports from it work as in the runtime, and are forgotten afterwards."""
    folder = tmp_path / "upload"
    folder.mkdir()
    monkeypatch.syspath_prepend(folder)
    monkeypatch.setattr(sys, "path_hooks", list(sys.path_hooks))
    monkeypatch.setattr(sys, "meta_path", list(sys.meta_path))
    millrace_linked.install()

    loaded = dict(sys.modules)
    for name in [*millrace_packages.OFFERABLE, "annotated_types"]:
        sys.modules.pop(name, None)
    yield folder
    sys.modules.clear()
    sys.modules.update(loaded)


@pytest.mark.parametrize(
    "files",
    [
        {"fast/speedups.abi3.so": "native"},
        {f"fast/speedups.{LINUX}": "native", "fast/speedups/__init__.pyi": ""},
        {"fast/speedups.abi3.so": "native", "fast/speedups.py": "ORIGIN = 'fallback'"},
    ],
)
def test_a_package_falls_back_from_its_native_code(root, files):
    source = "try:\n    from .speedups import ORIGIN\nexcept ModuleNotFoundError:\n    ORIGIN = 'fallback'"
    write(root, {"fast/__init__.py": source, **files})

    assert importlib.import_module("fast").ORIGIN == "fallback"


def explain_import(root, source):
    files = {"fast/__init__.py": source, f"fast/core.{LINUX}": "native"}
    write(root, {**files, "go_fast-2.1.dist-info/RECORD": "".join(f"{name},,\n" for name in files)})
    with pytest.raises((ImportError, RuntimeError)) as raised:
        importlib.import_module("fast")
    return millrace_packages.explain(root, raised.value)


@pytest.mark.parametrize(
    "source",
    [
        "from .core import parse",
        "try:\n    import fast.core\nexcept ImportError:\n    raise ImportError('reinstall this package')",
        "try:\n    import fast.core\nexcept ImportError as error:\n    raise RuntimeError('broken') from error",
    ],
)
def test_an_import_that_needs_native_code_names_the_package(root, source):
    assert f"go_fast 2.1 needs its extension module fast/core.{LINUX}" in explain_import(root, source)


@pytest.mark.parametrize("fallback", ["import absent", "raise RuntimeError('broken')"])
def test_native_code_is_not_blamed_for_an_error_in_its_fallback(root, fallback):
    assert explain_import(root, f"try:\n    import fast.core\nexcept ImportError:\n    {fallback}") is None


def test_an_indirect_import_of_pydantic_2_names_the_command(root):
    write(root, {"pydantic_core/__init__.py": "from ._core import Schema", f"pydantic_core/_core.{LINUX}": "native"})

    assert "`millrace runtimes build --with pydantic`" in explain_import(root, "import pydantic_core")


def offer(root, uploaded):
    """Lets an upload import from a runtime with NumPy and pydantic 2."""
    folder = root.with_name("runtime")
    for name, version in {"numpy": "2.6.0", "pydantic": "2.14.4", "annotated_types": "0.10.0"}.items():
        write(folder, package(name, version, "runtime"))
    write(root, uploaded)

    millrace_warnings.warn_once.cache_clear()
    offered = millrace_offered.Offer(folder)
    offered.choose(root)
    sys.meta_path.insert(0, offered)


PYDANTIC_1 = package("pydantic", "1.10", "upload")
PYDANTIC_2 = package("pydantic", "2.9", "upload", "pydantic/_internal/__init__.py")


@pytest.mark.parametrize(
    ("uploaded", "module", "origin"),
    [
        ({}, "pydantic", "runtime"),
        (PYDANTIC_1, "pydantic", "upload"),
        (PYDANTIC_2, "pydantic", "runtime"),
        (package("numpy", "2.4.6", "upload"), "numpy", "runtime"),
        ({"numpy.py": "ORIGIN = 'upload'"}, "numpy", "upload"),
        ({"numpy/__init__.py": "ORIGIN = 'upload'"}, "numpy", "upload"),
        ({}, "annotated_types", "runtime"),
        (package("annotated_types", "0.9.0", "upload"), "annotated_types", "upload"),
        (PYDANTIC_2 | package("annotated_types", "0.9.0", "upload"), "annotated_types", "runtime"),
        (PYDANTIC_2 | package("annotated_types", "0.11.0", "upload"), "annotated_types", "upload"),
    ],
)
def test_the_runtime_replaces_only_packages_that_would_not_work(root, uploaded, module, origin):
    offer(root, uploaded)

    assert origin == importlib.import_module(module).ORIGIN


def test_a_replaced_package_is_reported_with_both_versions(root, capsys):
    offer(root, PYDANTIC_2 | package("numpy", "2.6.0", "upload"))

    warning = "millrace warning: the upload has pydantic 2.9, but the job uses the runtime's pydantic 2.14.4\n"
    assert capsys.readouterr().err == warning
    assert importlib.metadata.version("Pydantic") == "2.14.4"


def test_importing_numpy_warns_about_its_integers(root, capsys):
    offer(root, {})
    assert capsys.readouterr().err == ""

    importlib.import_module("numpy")
    assert capsys.readouterr().err.startswith("millrace warning: NumPy's default integer has 32 bits")
