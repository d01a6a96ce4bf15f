"""The build resolves packages for the runtime, and imports them. These tests need no index."""

import json
import subprocess
import sys
import zipfile
from pathlib import Path

SDK = Path(__file__).parents[1]


def write_wheel(folder, name, version="1", *metadata, sources=None):
    info = f"{name}-{version}.dist-info"
    files = {
        **(sources or {f"{name}.py": ""}),
        f"{info}/METADATA": "\n".join(["Metadata-Version: 2.1", f"Name: {name}", f"Version: {version}", *metadata, ""]),
        f"{info}/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
    }
    with zipfile.ZipFile(folder / f"{name}-{version}-py3-none-any.whl", "w") as wheel:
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
