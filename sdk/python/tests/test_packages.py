"""Builds projects with packages from PyPI, and compares their results with CPython's."""

import importlib.util
import json
import os
import shlex
import shutil
import subprocess
import sys
from http.server import ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest
from test_install import script, write_wheel
from test_runtime import Handler

from millrace import application
from millrace.testing import run

PROJECT = Path(__file__).with_name("packages")
NAMES = [line.partition("==")[0] for line in (PROJECT / "requirements.txt").read_text().split()]

SHOUTING = """
from importlib.metadata import version

from millrace import application, files
from shouting import shout


@application
def job(env, _args):
    words = env.read(files.lines("in"), name="words")
    words.map(lambda word: f"{shout(word)} {version('shouting')}").write(files.write_lines("out"), name="rows")
"""


def test_the_manual_lists_the_packages():
    page = Path(__file__).parents[3].joinpath("docs/write/packages-python.md").read_text(encoding="utf-8")
    assert [name for name in NAMES if f"| {name} |" not in page] == []


def test_packages_give_the_same_results_as_in_cpython(tmp_path, monkeypatch):
    # The build removes this package's native code, because the runtime replaces it.
    (tmp_path / "rpds").symlink_to(Path(importlib.util.find_spec("rpds").origin).parent)
    monkeypatch.chdir(PROJECT)
    monkeypatch.setenv("MILLRACE_TASKMANAGER_SANDBOX_CALL_DEADLINE", "5 min")
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{server.server_port}"
        options = {"args": ["--url", url], "inputs": {"names": {"text": NAMES}}, "origins": [url], "sinks": ["rows"]}
        rows = run(application(lambda _env, _args: None), built=True, **options)["rows"]
        expected = subprocess.check_output([sys.executable, "uses.py", url], env={"PYTHONPATH": f"{tmp_path}:target/packages"})
        server.shutdown()
    assert rows == json.loads(expected)


def test_a_single_file_gets_the_packages_that_it_declares(tmp_path, monkeypatch):
    write_wheel(tmp_path, "shouting", "1.5", sources={"shouting.py": "shout = str.upper"})
    wheel = next(tmp_path.glob("*.whl"))

    folder = tmp_path / "job"
    folder.mkdir()
    (folder / "app.py").write_text(script(f"shouting @ {wheel.as_uri()}") + SHOUTING)
    monkeypatch.chdir(folder)

    rows = run(application(lambda _env, _args: None), built=True, inputs={"words": {"text": ["hi"]}}, sinks=["rows"])
    assert rows == {"rows": ["HI 1.5"]}


@pytest.mark.skipif("MILLRACE_ACCEPTANCE" not in os.environ, reason="downloads 30 MB")
def test_the_build_names_native_packages(tmp_path, monkeypatch):
    # Wheels in the user's cache would satisfy NumPy and pydantic.
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    project = shutil.copytree(PROJECT, tmp_path / "project", ignore=shutil.ignore_patterns("target"))
    (project / "requirements.txt").write_text("cryptography\nnumpy\npydantic>=2\n")
    millrace = shlex.split(os.environ.get("MILLRACE_HARNESS", "millrace"))[0]
    built = subprocess.run([millrace, "build", project], capture_output=True, text=True, check=False)
    assert built.returncode != 0
    assert all(text in built.stderr for text in ("native code", "cryptography", "numpy", "build-wheels")), built.stderr
