"""Each job gives its expected rows on a cluster, and in CPython or Node.js."""

import os
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import hosted
import pytest
from corpus import CACHE, HERE, JOBS, SECRETS, Job, execute, installed, rows

# The argument of `--with` that each of these jobs needs.
NEEDED_EXTENSIONS = {
    "py-classify-tickets-with-openai": "pydantic",
    "py-latency-percentiles-with-numpy": "numpy",
    "py-validate-orders-with-pydantic": "pydantic",
}
WITH_EXTENSIONS = [job for job in JOBS if str(job) in NEEDED_EXTENSIONS]
WITHOUT_EXTENSIONS = [job for job in JOBS if str(job) not in NEEDED_EXTENSIONS]

TYPESCRIPT_TOOLS = '{"dependencies": {"esbuild": "0.28.2"}}'
BUILD_S_MAX = 3_000

only_in_acceptance = pytest.mark.skipif("MILLRACE_ACCEPTANCE" not in os.environ, reason="`just acceptance ordinary-jobs` runs it")


def check_on_cluster(job: Job, customer: hosted.User, api_url: str, scratch: Path) -> None:
    try:
        customer.require(f"/deployments/{job}", form=job.form(scratch, api_url))
        customer.require(f"/streams/{job}-in", "--data-binary", f"@{job.folder / 'input.jsonl'}")
        customer.wait_for_rows(str(job), f"{job}-out", job.expected().total())
    finally:
        customer.request(f"/deployments/{job}", "-X", "DELETE")

    # The job has stopped, so surplus rows are there too.
    assert rows(customer.read(f"{job}-out")) == job.expected()


@pytest.mark.parametrize("job", WITHOUT_EXTENSIONS, ids=str)
def test_a_job_runs_on_the_default_runtimes(job: Job, customer: hosted.User, api_url: str, tmp_path: Path) -> None:
    check_on_cluster(job, customer, api_url, tmp_path)


@only_in_acceptance
@pytest.mark.parametrize("job", WITH_EXTENSIONS, ids=str)
def test_a_missing_extension_module_is_rejected_with_the_command_that_adds_it(
    job: Job, customer: hosted.User, api_url: str, tmp_path: Path
) -> None:
    status, body = customer.request(f"/deployments/{job}", form=job.form(tmp_path, api_url))
    assert status == 400, body
    assert f"millrace runtimes build --with {NEEDED_EXTENSIONS[str(job)]}" in body


@pytest.fixture(scope="module")
def customer_with_extensions(tmp_path_factory: pytest.TempPathFactory, api_url: str) -> Iterator[hosted.User]:
    # With a cache of its own, the build does not replace the runtime that other tests use.
    environment = {**os.environ, "XDG_CACHE_HOME": str(CACHE / "with-extensions")}
    flags = [f"--with={package}" for package in sorted(set(NEEDED_EXTENSIONS.values()))]
    execute([hosted.BINARY, "runtimes", "build", "python", *flags], env=environment, timeout_s=BUILD_S_MAX)

    with hosted.cluster(tmp_path_factory.mktemp("cluster"), environment) as admin:
        yield hosted.add_customer(admin, api_url)


@pytest.mark.skipif("MILLRACE_BUILD_WHEELS" not in os.environ, reason="compiles for ten minutes")
@pytest.mark.parametrize("job", WITH_EXTENSIONS, ids=str)
def test_a_job_runs_on_a_runtime_with_its_extension_modules(
    job: Job, customer_with_extensions: hosted.User, api_url: str, tmp_path: Path
) -> None:
    check_on_cluster(job, customer_with_extensions, api_url, tmp_path)


def install_javascript_stand_in(folder: Path) -> None:
    """Lets a job below this folder import `millrace`, and makes its files ES modules."""
    package = folder / "node_modules/millrace"
    package.mkdir(parents=True)
    shutil.copy(HERE / "stand_ins/sdk.js", package)
    (package / "package.json").write_text('{"type": "module", "exports": "./sdk.js"}')
    (folder / "package.json").write_text('{"type": "module"}')


def native_environment(job: Job, api_url: str, scratch: Path) -> dict[str, str]:
    environment = {"PATH": os.environ["PATH"], "HOME": str(scratch), "TMPDIR": str(scratch), "LANG": "C.UTF-8", "TZ": "UTC"}
    revealed = {f"${{secret:{name}}}": value for name, value in SECRETS.items()}
    for variable in job.variables(api_url):
        name, _, value = variable.partition("=")
        environment[name] = revealed.get(value, value)
    return environment


@only_in_acceptance
@pytest.mark.parametrize("job", JOBS, ids=str)
def test_the_expected_rows_are_those_of_cpython_or_nodejs(job: Job, api_url: str, tmp_path: Path) -> None:
    folder = shutil.copytree(job.folder, tmp_path / "job")
    if packages := job.packages():
        shutil.copytree(packages, folder, symlinks=True, dirs_exist_ok=True)

    if job.source.suffix == ".ts":
        esbuild = installed("package.json", TYPESCRIPT_TOOLS) / "node_modules/.bin/esbuild"
        execute([esbuild, "app.ts", "--outfile=app.js", "--target=node20"], folder)

    environment = native_environment(job, api_url, tmp_path)
    if job.source.suffix == ".py":
        execute([sys.executable, "-S", HERE / "stand_ins/run_job.py"], folder, environment)
    else:
        install_javascript_stand_in(tmp_path)
        execute(["node", "app.js"], folder, environment)

    if "MILLRACE_RECORD_ROWS" in os.environ:
        shutil.copy(folder / "output.jsonl", job.folder / "expected.jsonl")
    assert rows((folder / "output.jsonl").read_text("utf-8")) == job.expected()
