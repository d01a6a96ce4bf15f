"""Builds NumPy, pydantic-core and jiter for WASI from their sources, and compares their results with CPython's.

`just acceptance wheels` runs this.
"""

import json
import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from millrace import application
from millrace.testing import run

PROJECT = Path(__file__).with_name("extensions")
SEEDS = [str(seed) for seed in range(20)]
BINARY = shlex.split(os.environ.get("MILLRACE_HARNESS", "millrace"))[0]

pytestmark = pytest.mark.skipif("MILLRACE_BUILD_WHEELS" not in os.environ, reason="compiles for ten minutes")


@pytest.fixture(scope="module", autouse=True)
def own_cache(tmp_path_factory):
    """The tests share their wheels, and leave the user's choice of a runtime alone."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_CACHE_HOME", str(tmp_path_factory.mktemp("cache")))
        patch.setenv("MILLRACE_TASKMANAGER_SANDBOX_CALL_DEADLINE", "5 min")
        yield


@pytest.fixture(scope="module")
def linux_packages(tmp_path_factory):
    folder = tmp_path_factory.mktemp("native")
    # This interpreter may be too old for the NumPy that the job uses.
    requirements = (PROJECT / "requirements.txt").read_text().replace("numpy==", "numpy<=").split()
    subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--target", folder, *requirements], check=True)
    return folder


@pytest.fixture(scope="module")
def expected(linux_packages):
    rows = subprocess.check_output([sys.executable, PROJECT / "uses.py", *SEEDS], env={"PYTHONPATH": linux_packages})
    return sorted(json.loads(rows))


@pytest.fixture
def offering_runtime():
    subprocess.run([BINARY, "runtimes", "build", "python", "--with", "numpy", "--with", "pydantic"], check=True)


def run_here(seeds, **options):
    inputs = {"seeds": {"text": seeds}}
    return sorted(run(application(lambda _env, _args: None), built=True, inputs=inputs, sinks=["rows"], **options)["rows"])


def test_extension_modules_give_the_same_results_as_in_cpython(tmp_path, monkeypatch, expected):
    monkeypatch.chdir(shutil.copytree(PROJECT, tmp_path / "project"))
    subprocess.run([BINARY, "build-wheels"], check=True)
    assert "No wheel" in subprocess.check_output([BINARY, "build-wheels"], text=True)

    assert run_here(SEEDS, discard_instances=1) == expected


@pytest.mark.usefixtures("offering_runtime")
def test_the_packages_of_a_runtime_replace_linux_builds(tmp_path, monkeypatch, linux_packages, expected):
    monkeypatch.chdir(shutil.copytree(linux_packages, tmp_path / "job"))
    for name in ("app.py", "uses.py"):
        shutil.copy(PROJECT / name, name)

    assert run_here(SEEDS, discard_instances=1) == expected


@pytest.mark.usefixtures("offering_runtime")
def test_numpy_renews_only_the_seeds_that_the_application_has_not_chosen(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    shutil.copy(PROJECT / "seeds.py", "app.py")
    names = ["global", "generator", "legacy", "chosen", "chosen legacy"]

    first, second = run_here(names), run_here(names)

    assert [row.partition(":")[0] for row in first if row in second] == ["chosen legacy", "chosen"]


@pytest.mark.usefixtures("offering_runtime")
def test_a_runtime_has_packages_until_it_is_built_without_them():
    def info():
        return subprocess.run([BINARY, "info", PROJECT / "seeds.py"], capture_output=True, text=True, check=False)

    offered = info()
    assert offered.returncode == 0
    assert "default integer has 32 bits" in offered.stdout + offered.stderr

    subprocess.run([BINARY, "runtimes", "build", "python"], check=True)
    refused = info()
    assert "millrace runtimes build --with numpy" in refused.stdout + refused.stderr
