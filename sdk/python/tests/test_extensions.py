"""Builds NumPy and pydantic-core for WASI from their sources, and compares their results with CPython's.

`just acceptance wheels` runs this. MILLRACE_WHEEL_PYTHON is Python 3.14 with the packages that the recipes need.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import urllib.parse
import urllib.request
from pathlib import Path

import pytest
from pip._internal.models.index import PyPI

from millrace import application
from millrace.testing import run

HERE = Path(__file__).parent
SEEDS = [str(seed) for seed in range(20)]


def download_source(name, version):
    """pip would build the package for this machine, to learn its dependencies."""
    page = f"{os.environ.get('PIP_INDEX_URL', PyPI.simple_url).rstrip('/')}/{name}/"
    file = f"{name.replace('-', '_')}-{version}.tar.gz"
    with urllib.request.urlopen(page) as response:
        link = re.search(f'href="([^"]*{re.escape(file)})', response.read().decode())[1]
    return urllib.request.urlretrieve(urllib.parse.urljoin(page, link), file)[0]


@pytest.mark.skipif("MILLRACE_WHEEL_PYTHON" not in os.environ, reason="compiles for ten minutes")
def test_extension_modules_give_the_same_results_as_in_cpython(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(HERE / "extensions", tmp_path / "project"))
    monkeypatch.setenv("MILLRACE_TASKMANAGER_SANDBOX_CALL_DEADLINE", "5 min")
    versions = dict(line.split("==") for line in Path("requirements.txt").read_text().split())
    for name in ("numpy", "pydantic-core"):
        command = [os.environ["MILLRACE_WHEEL_PYTHON"], HERE.parent / "wheels/build.py", download_source(name, versions[name])]
        subprocess.run(command, env={**os.environ, "PYTHONPATH": ""}, check=True)
    options = {"inputs": {"seeds": {"text": SEEDS}}, "sinks": ["rows"], "discard_instances": 1}
    rows = run(application(lambda _env, _args: None), built=True, **options)["rows"]
    subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--target=native", "-r", "requirements.txt"], check=True)
    expected = subprocess.check_output([sys.executable, "uses.py", *SEEDS], env={"PYTHONPATH": "native"})
    assert sorted(rows) == sorted(json.loads(expected))
