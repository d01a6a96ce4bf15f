"""Measures what each of many quiet Python deployments costs on one `millrace standalone`, and checks their counts.

Every deployment has its own source and its own two streams, and gets a few events with long pauses.
"""

import argparse
import contextlib
import json
import os
import re
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from processes import WAIT_S_MAX, run

# A tenant has at most 256 streams.
DEPLOYMENTS_PER_TENANT = 100
CLIENTS = 24
RETRY_PAUSE_S = 0.5

# Release 0.6 can run this too.
SOURCE = """import json
from millrace import application, native


def count(event, context):
    context.state = (context.state or 0) + 1
    yield json.dumps({"id": event["id"], "name": "NAME", "count": context.state})


@application
def counts(env, args):
    (
        env.read(native("stream", name="in-NAME"), uid="in")
        .map(json.loads)
        .key_by(lambda event: event["user"])
        .process(count, uid="count")
        .write(native("stream", name="out-NAME"), uid="out")
    )
"""


class Standalone:
    def __init__(self, binary: Path, folder: Path, flags: list[str]) -> None:
        self.command = [str(binary), "standalone", "--listen=127.0.0.1:0", f"--data-dir={folder}/data", *flags]
        self.log = folder / "log"
        self.start()

    def start(self) -> None:
        with self.log.open("a") as log:
            self.process = subprocess.Popen(self.command, stdout=subprocess.PIPE, stderr=log, text=True)
        assert self.process.stdout
        self.address = re.findall(r"http://(\S+)", self.process.stdout.readline())[0]

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def request(self, path: str, tenant: str, body: str | None = None, headers: dict[str, str] | None = None) -> tuple[int, str]:
        headers = {"Millrace-Tenant": tenant, "Content-Type": "application/json", **(headers or {})}
        request = urllib.request.Request(f"http://{self.address}{path}", body.encode() if body else None, headers)
        try:
            with urllib.request.urlopen(request, timeout=WAIT_S_MAX) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def cpu_seconds(self) -> float:
        """Includes the process's ended children, which are the compilers."""
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(") ")[2].split()
        return sum(int(field) for field in fields[11:15]) / os.sysconf("SC_CLK_TCK")

    def private_bytes(self) -> int:
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return 1024 * sum(int(kib) for kib in re.findall(r"(?:RssAnon|VmPTE):\s+(\d+)", status))


def tenant_of(number: int) -> str:
    return f"tenant-{number // DEPLOYMENTS_PER_TENANT}"


def deploy(cluster: Standalone, number: int) -> None:
    header = 'Content-Disposition: form-data; name="code"; filename="app.py"'
    form = f"--boundary\r\n{header}\r\n\r\n{SOURCE.replace('NAME', str(number))}\r\n--boundary--\r\n"
    headers = {"Content-Type": "multipart/form-data; boundary=boundary"}
    status, body = cluster.request(f"/deployments/job-{number}", tenant_of(number), form, headers)
    assert status < 300 and json.loads(body)["status"] == "running", body


def send_event(cluster: Standalone, number: int, count: int) -> None:
    """Sends a deployment its next event, and checks that the count includes each earlier event once."""
    path = f"/streams/in-{number}"
    event = json.dumps({"id": count, "user": "ada"})
    deadline = time.monotonic() + WAIT_S_MAX
    while cluster.request(path, tenant_of(number), event, {"Idempotency-Key": str(count)})[0] != 200:
        assert time.monotonic() < deadline, f"deployment {number} does not accept events"
        time.sleep(RETRY_PAUSE_S)

    _, body = cluster.request(f"/streams/out-{number}?follow=true&from={count - 1}&limit=1", tenant_of(number))
    assert json.loads(body) == {"id": count, "name": str(number), "count": count}, body


def send_events(cluster: Standalone, number: int, counts: list[int]) -> None:
    for count in counts:
        send_event(cluster, number, count)


def for_each(cluster: Standalone, deployments: int, step: Callable[[int], None]) -> tuple[float, float]:
    """Returns the elapsed time of all steps, and the cluster's CPU time for each."""
    began = time.monotonic()
    cpu_before = cluster.cpu_seconds()
    with ThreadPoolExecutor(CLIENTS) as clients:
        list(clients.map(step, range(deployments)))
    return time.monotonic() - began, (cluster.cpu_seconds() - cpu_before) / deployments


def report(name: str, value: str) -> None:
    print(f"| {name} | {value} |", flush=True)


def measure(cluster: Standalone, deployments: int, settle_s: int, idle_s: int) -> None:
    run(cluster.command[0], "runtimes", "install", "python", "-m", cluster.address)
    for first in range(0, deployments + 1, DEPLOYMENTS_PER_TENANT):
        cluster.request("/tenants", "default", json.dumps({"name": tenant_of(first)}))

    while "the built-in runtimes are ready" not in cluster.log.read_text():
        assert cluster.process.poll() is None, "the cluster has ended"
        time.sleep(RETRY_PAUSE_S)

    # One more deployment pays for what all of them share.
    deploy(cluster, deployments)
    send_event(cluster, deployments, 1)
    memory_before = cluster.private_bytes()

    elapsed_s, deploy_cpu_s = for_each(cluster, deployments, lambda number: deploy(cluster, number))
    report(f"Deploying {deployments}", f"{elapsed_s:.0f} s")
    report("CPU time of deploying one", f"{deploy_cpu_s * 1000:.1f} ms")
    for_each(cluster, deployments, lambda number: send_event(cluster, number, 1))

    time.sleep(settle_s)
    cpu_before = cluster.cpu_seconds()
    time.sleep(idle_s)
    report("Idle CPU time of each, per second", f"{(cluster.cpu_seconds() - cpu_before) / idle_s / deployments * 1e6:.0f} µs")
    report("Private memory of each while idle", f"{(cluster.private_bytes() - memory_before) / deployments / 1e6:.2f} MB")

    _, one_cpu_s = for_each(cluster, deployments, lambda number: send_event(cluster, number, 2))
    report("CPU time of an event after that", f"{one_cpu_s * 1000:.1f} ms")

    # The second of two events finds its job awake. It costs what the first one does, except for the waking.
    time.sleep(settle_s)
    _, two_cpu_s = for_each(cluster, deployments, lambda number: send_events(cluster, number, [3, 4]))
    awake_cpu_s = two_cpu_s - one_cpu_s
    report("… of which for waking", f"{(one_cpu_s - awake_cpu_s) * 1000:.1f} ms")

    cluster.kill()
    cluster.start()
    elapsed_s, _ = for_each(cluster, deployments, lambda number: send_event(cluster, number, 5))
    report("From a restart until all have answered", f"{elapsed_s:.0f} s")

    failures = [line for line in cluster.log.read_text().splitlines() if " ERROR " in line or " WARN " in line]
    report("Warnings and errors in the log", str(len(failures)))
    print(*failures[:10], sep="\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, epilog="Further flags go to `millrace standalone`.")
    parser.add_argument("binary", type=Path)
    parser.add_argument("--deployments", type=int, default=1000)
    parser.add_argument("--settle", type=int, default=60, help="seconds until the jobs count as idle")
    parser.add_argument("--idle", type=int, default=60, help="seconds for which the idle CPU time is measured")
    options, flags = parser.parse_known_args()

    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        cluster = Standalone(options.binary.resolve(), Path(folder), flags)
        stack.callback(cluster.kill)
        measure(cluster, options.deployments, options.settle, options.idle)


if __name__ == "__main__":
    main()
