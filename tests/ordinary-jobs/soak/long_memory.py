"""Each runtime's memory stays flat over ten million varied records, or over MILLRACE_SOAK_RECORDS."""

import json
import os
from pathlib import Path

import hosted
import pytest

RECORDS = int(os.environ.get("MILLRACE_SOAK_RECORDS", "10000000"))
SAMPLES = 100

# By then all code is loaded, and the caches are full. Python needs about 500,000 records for that.
WARM_UP_SAMPLES = 20

# Memory grows in steps, and an allocator's peak varies. Over the default records, this is a quarter of a byte for each.
GROWTH_BYTES_MAX = 2 * 1024 * 1024


def memory_bytes(customer: hosted.User, job: str) -> int:
    """Returns the size of the linear memories of a job's instances. They never shrink, so this is also their peak."""
    total = 0
    for vertex in json.loads(customer.require(f"/jobs/{job}"))["vertices"]:
        metrics = customer.require(f"/jobs/{job}/vertices/{vertex['id']}/subtasks/metrics?get=sandbox.linearMemory")
        total += sum(int(metric["sum"]) for metric in json.loads(metrics))
    return total


@pytest.mark.parametrize("language", ["js", "py"])
def test_memory_stays_flat_over_many_varied_records(customer: hosted.User, language: str) -> None:
    name = f"soak-{language}"
    code = Path(__file__).parent / "jobs" / f"app.{language}"
    form = [f"code=@{code}", f"args=--every {RECORDS // SAMPLES} --progress {name}"]
    job = json.loads(customer.require(f"/deployments/{name}", form=form))["jobId"]

    try:
        sizes = []
        for sample in range(1, SAMPLES + 1):
            customer.wait_for_rows(name, name, sample)
            sizes.append(memory_bytes(customer, job))
        counts = [int(row) for row in customer.read(name).split()]
        failures = json.loads(customer.require(f"/deployments/{name}/logs"))["failures"]
    finally:
        customer.request(f"/deployments/{name}", "-X", "DELETE")

    print(f"{language}: KiB after each tenth of {RECORDS} records:", [size // 1024 for size in sizes[9::10]])
    assert not failures
    assert counts[SAMPLES - 1] == RECORDS // SAMPLES * SAMPLES, "one instance has to see every record once"
    assert 0 < sizes[WARM_UP_SAMPLES] <= max(sizes) <= sizes[WARM_UP_SAMPLES] + GROWTH_BYTES_MAX, sizes
