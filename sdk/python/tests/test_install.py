"""The build resolves packages for the runtime, and imports them. These tests need no index."""

import json
import os
import runpy
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest

SDK = Path(__file__).parents[1]


def write_wheel(folder, name, version="1", *metadata, sources=None, tag="py3-none-any"):
    info = f"{name}-{version}.dist-info"
    files = {
        **(sources or {f"{name}.py": ""}),
        f"{info}/METADATA": "\n".join(["Metadata-Version: 2.1", f"Name: {name}", f"Version: {version}", *metadata, ""]),
        f"{info}/WHEEL": f"Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: {tag}\n",
    }
    with zipfile.ZipFile(folder / f"{name}-{version}-{tag}.whl", "w") as wheel:
        for path, text in {**files, f"{info}/RECORD": "".join(f"{path},,\n" for path in files)}.items():
            wheel.writestr(path, text)


def test_packages_are_resolved_for_the_runtime_and_imported(tmp_path):
    markers = {
        "newer": 'python_version >= "3.14"',
        "older": 'python_full_version < "3.14.0"',
        "wasi": 'sys_platform == "wasi" and platform_machine == "wasm32"',
        "native": 'sys_platform != "wasi"',
    }
    write_wheel(tmp_path, "top", "1", *(f"Requires-Dist: {name}; {marker}" for name, marker in markers.items()))
    write_wheel(tmp_path, "newer", "1")
    write_wheel(tmp_path, "newer", "2", "Requires-Python: >=3.14", sources={"newer.py": "", "stray.py": "1 / 0"})
    write_wheel(tmp_path, "newer", "3", "Requires-Python: <3.14")
    write_wheel(tmp_path, "wasi", sources={"space/inner/__init__.py": "import absent", "tests/__init__.py": ""})
    (tmp_path / "requirements.txt").write_text("--no-index\n--find-links .\ntop\n")
    subprocess.run([sys.executable, SDK / "build/install.py", "packages"], cwd=tmp_path, check=True)
    assert sorted(path.stem for path in tmp_path.glob("packages/*.dist-info")) == ["newer-2", "top-1", "wasi-1"]

    context = json.dumps({"args": {}, "parallelism": 1})
    script = f"import runpy; runpy.run_path('packages.check.py')['imports'].build({context!r})"
    options = {"cwd": tmp_path, "env": {"PYTHONPATH": f"{SDK}:packages"}, "capture_output": True, "text": True}
    refused = subprocess.run([sys.executable, "-B", "-c", script], check=False, **options).stderr
    assert "WASI:\n  wasi 1: `import space.inner` fails with ModuleNotFoundError: No module named 'absent'\nUse" in refused


def test_a_missing_wheel_names_the_command_and_is_then_taken_from_the_cache(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    install = runpy.run_path(str(SDK / "build/install.py"))
    packages, cache = tmp_path / "packages", tmp_path / "cache"
    write_wheel(tmp_path, "pydantic_core", sources={"core.so": "native"})

    def adapt(caches):
        with zipfile.ZipFile("pydantic_core-1-py3-none-any.whl") as wheel:
            wheel.extractall(packages)
        install["remove_native_code"](packages, caches)

    with pytest.raises(install["Failed"], match="pydantic_core 1 .*`millrace build-wheels`"):
        adapt([])

    cache.mkdir()
    write_wheel(cache, "pydantic_core", sources={"core.so": "wasm"}, tag="cp314-cp314-wasi_0_0_0_wasm32")
    adapt([cache])
    assert (packages / "core.so").read_text() == "wasm"


def script(*dependencies):
    return f"# /// script\n# requires-python = '>=3.11'\n# dependencies = {list(dependencies)}\n# ///\n"


def install_for(folder, files):
    """Runs the script for an upload, with the wheels in the folder. Returns the process."""
    upload = folder / "upload"
    upload.mkdir(exist_ok=True)
    for name, text in files.items():
        (upload / name).write_text(text)

    environment = {**os.environ, "PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(folder), "PYTHONPATH": str(SDK / "runtime")}
    command = [sys.executable, "-B", SDK / "build/script.py", folder / "cache"]
    return subprocess.run(command, cwd=upload, env=environment, capture_output=True, text=True, check=False)


def installed_files(done):
    packages = Path(done.stdout.strip(), "packages")
    return {path.relative_to(packages).as_posix() for path in packages.rglob("*") if path.is_file()}


def test_the_dependencies_of_a_script_are_installed_once(tmp_path):
    write_wheel(tmp_path, "colours", "1")
    write_wheel(tmp_path, "numpy", "2", sources={"numpy/__init__.py": "", "numpy/core.so": "native"})
    files = {"app.py": script("colours", "numpy", "millrace") + "import util", "util.py": "def paint():\n    import colours"}

    first = installed_files(install_for(tmp_path, files))
    assert {"colours.py", "colours-1.dist-info/METADATA"} <= first
    assert {name for name in first if name.startswith("numpy")} == {"numpy-2.dist-info/METADATA"}

    write_wheel(tmp_path, "colours", "2")
    assert installed_files(install_for(tmp_path, files)) == first


def test_a_local_dependency_of_a_script_is_installed_anew(tmp_path):
    wheel = tmp_path / "colours-1-py3-none-any.whl"
    for module in ("red.py", "green.py"):
        write_wheel(tmp_path, "colours", sources={module: ""})
        done = install_for(tmp_path, {"app.py": script(f"colours @ {wheel.as_uri()}") + "import colours"})
        assert {name for name in installed_files(done) if name.endswith(".py")} == {module}


@pytest.mark.parametrize(
    ("code", "warning"),
    [("import json, millrace, util", ""), ("try:\n    import colours\nexcept ImportError:\n    pass", "colours")],
)
def test_an_application_that_works_without_its_dependencies_gets_none(tmp_path, code, warning):
    source = f"{script('colours')}from millrace import application\n{code}"
    done = install_for(tmp_path, {"app.py": source, "util.py": "", "test_app.py": "import colours"})

    assert (done.returncode, done.stdout) == (0, "")
    assert warning in done.stderr if warning else done.stderr == ""


def test_a_function_gets_its_optional_dependencies_if_they_can_be_installed(tmp_path):
    files = {"app.py": script("colours") + "try:\n    import colours\nexcept ImportError:\n    pass"}
    done = install_for(tmp_path, files)
    assert (done.returncode, done.stdout) == (0, "")
    assert "runs without its dependencies" in done.stderr

    write_wheel(tmp_path, "colours")
    assert "colours.py" in installed_files(install_for(tmp_path, files))


@pytest.mark.parametrize(("required", "is_warned"), [(">=3.11", False), ("==3.14.*", False), (">=3.9,<3.13", True)])
def test_a_script_for_another_version_of_python_gets_a_warning(tmp_path, required, is_warned):
    done = install_for(tmp_path, {"app.py": f"# /// script\n# requires-python = '{required}'\n# ///\n"})

    assert done.returncode == 0
    assert (f"requires Python {required}" in done.stderr) == is_warned


@pytest.mark.parametrize(
    ("block", "message"),
    [
        (script("fast") + "\n" + script("slow"), "several `# /// script` blocks"),
        ("# /// script\n# requires-python = 3.12\n# ///\n", "must be a range"),
        ("# /// script\n# dependencies = []\n", "end with the line"),
        ("# /// script\n# dependencies = [fast]\n# ///\n", "not valid TOML"),
        ("# /// script\n# dependencies = 'fast'\n# ///\n", "list of strings"),
        ("# /// script\n# [tool.uv.sources]\n# fast = { path = '.' }\n# ///\n", "PIP_INDEX_URL"),
    ],
)
def test_a_mistake_in_the_block_of_a_script_is_explained(tmp_path, block, message):
    done = install_for(tmp_path, {"app.py": f"{block}import fast"})

    assert done.returncode != 0
    assert message in done.stderr


def test_imported_local_modules_are_found(tmp_path):
    imported = {
        "prices.py": "def late():\n    import taxes, app",
        "taxes.py": "newer ? syntax\nfrom space.inner import (\n    rates,  # of this year\n)",
        "space/inner/rates.py": "from .. import sibling",
        "space/sibling.py": "",
        "shop/__init__.py": "from .cart import Cart",
        "shop/cart.py": "importlib.import_module('named'); import_module(f'plugins.{name}')",
        "shop/orders.py": "from everything import *",
        "everything/part.py": "",
        "named.py": "",
        "plugins/one.py": "",
    }
    others = {"app.py": "import json, queue, prices as p, shop.orders", "test_app.py": "", "shop/unused.py": "", "queue.py": ""}
    for name, source in {**imported, **others}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(source)

    command = [sys.executable, SDK / "build/modules.py", "app.py"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)

    assert set(json.loads(done.stdout)) == set(imported)
    assert "queue.py is not in the bundle" in done.stderr
