"""Measures what each further tenant costs that uploads a Python file to a cluster with three TaskManagers.

Every process has its own compile cache, as on separate machines. A first tenant warms the cluster up.
"""

import argparse
import contextlib
import json
import os
import re
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

from processes import ROOT, WAIT_S_MAX, run

TASK_MANAGERS = 3
POLL_S = 0.05
# CPU time is measured for the first tenants only, because later it includes the idle jobs of all the others.
TIMED_TENANTS = 10

SOURCE = """from millrace import Args, Environment, application, native

TENANT = "NAME"


@application
def counts(env: Environment, args: Args) -> None:
    (
        env.read(native("stream", name="words"), uid="words")
        .flat_map(lambda line: line.split())
        .key_by()
        .fold(lambda count, word: (count or 0) + 1, uid="count")
        .map(lambda counted: f"{TENANT},{counted[0]},{counted[1]}")
        .write(native("stream", name="counts"), uid="counts")
    )
"""


def wait_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + WAIT_S_MAX
    while not condition():
        assert time.monotonic() < deadline, "the cluster has not answered in time"
        time.sleep(POLL_S)


class Cluster:
    def __init__(self, binary: Path, folder: Path, slots: int, stack: contextlib.ExitStack) -> None:
        self.binary = binary
        self.folder = folder
        self.stack = stack
        self.pids: list[int] = []

        # Counts the compilations that the processes ask for, but performs only the first.
        self.wrapper = folder / "compile"
        self.wrapper.write_text(f'#!/bin/sh\necho >>"{folder}/compilations"\nexec "{ROOT}/tests/support/compile-once" "$@"\n')
        self.wrapper.chmod(0o755)

        announcement = self.start("jobmanager", "--listen=127.0.0.1:0", "--rpc=127.0.0.1:0")
        self.address, rpc = re.findall(r"127\.0\.0\.1:\d+", announcement)[:2]
        for _ in range(TASK_MANAGERS):
            self.start("taskmanager", f"--jobmanager={rpc}", f"--slots={slots}")

    def start(self, *arguments: str) -> str:
        """Starts a process, and returns the line with which it reports that it is ready."""
        data = self.folder / f"process-{len(self.pids)}"
        options = [
            f"--data-dir={data}",
            f"-Dexecution.checkpointing.dir={self.folder}/checkpoints",
            f"-Dtaskmanager.sandbox.compile.cache={data}/cache",
            f"-Dtaskmanager.sandbox.compile.wrapper={self.wrapper}",
            "-Dtaskmanager.sandbox.compile.prepare-runtimes=false",
        ]
        command = [str(self.binary), *arguments, *options]
        process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        self.stack.enter_context(process)
        self.stack.callback(process.kill)

        self.pids.append(process.pid)
        assert process.stdout
        return process.stdout.readline()

    def request(self, path: str, body: str | None = None, tenant: str = "default", kind: str = "application/json") -> str:
        headers = {"Millrace-Tenant": tenant, "Content-Type": kind}
        request = urllib.request.Request(f"http://{self.address}{path}", body.encode() if body else None, headers)
        with urllib.request.urlopen(request, timeout=WAIT_S_MAX) as response:
            return str(response.read(), "utf-8")

    def get(self, path: str) -> Any:
        return json.loads(self.request(path))

    def onboard(self, tenant: str) -> None:
        """Adds a tenant, runs its own version of the source, and waits for the result."""
        self.request("/tenants", json.dumps({"name": tenant}))
        self.request("/streams/words", "hello\n", tenant, "text/plain")
        self.request("/streams/counts", "start\n", tenant, "text/plain")

        header = 'Content-Disposition: form-data; name="jarfile"; filename="app.py"'
        form = f"--boundary\r\n{header}\r\n\r\n{SOURCE.replace('NAME', tenant)}\r\n--boundary--\r\n"
        uploaded = json.loads(self.request("/jars/upload", form, tenant, "multipart/form-data; boundary=boundary"))
        self.request(f"/jars/{Path(uploaded['filename']).name}/run", '{"parallelism": 1}', tenant)

        wait_until(lambda: self.request("/streams/counts", tenant=tenant) == f"start\n{tenant},hello,1\n")

    def is_warm(self) -> bool:
        ids = [task_manager["id"] for task_manager in self.get("/taskmanagers")["taskmanagers"]]
        metrics = [self.get(f"/taskmanagers/{it}/metrics?get=Status.Millrace.Compilations") for it in ids]
        return all(found and found[0]["value"] != "0" for found in metrics)

    def cpu_seconds(self) -> float:
        """Includes the processes' ended children, which are the compilers."""
        ticks = 0
        for pid in self.pids:
            fields = Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()
            ticks += sum(int(field) for field in fields[11:15])
        return ticks / os.sysconf("SC_CLK_TCK")

    def private_bytes(self) -> int:
        statuses = "".join(Path(f"/proc/{pid}/status").read_text() for pid in self.pids)
        return 1024 * sum(int(kib) for kib in re.findall(r"RssAnon:\s+(\d+)", statuses))

    def stored_bytes(self, tenant: str) -> int:
        return sum(file.stat().st_size for file in self.folder.glob(f"process-0/blobs/{tenant}/*/*"))


def measure(cluster: Cluster, tenants: int) -> None:
    run(cluster.binary, "runtimes", "install", "python", "-m", cluster.address)
    cluster.onboard("first")
    wait_until(cluster.is_warm)

    names = [f"tenant-{number}" for number in range(tenants)]
    timed = names[:TIMED_TENANTS]
    memory_before = cluster.private_bytes()
    cpu_before = cluster.cpu_seconds()
    for name in timed:
        cluster.onboard(name)
    print(f"CPU time from upload to first result: {(cluster.cpu_seconds() - cpu_before) / len(timed):.2f} s")

    for name in names[TIMED_TENANTS:]:
        cluster.onboard(name)
    print(f"Storage for an upload: {cluster.stored_bytes(names[0]) / 1e3:.1f} kB")
    print(f"Compilations for {tenants} tenants: {(cluster.folder / 'compilations').stat().st_size}")
    print(f"Private memory for each tenant: {(cluster.private_bytes() - memory_before) / tenants / 1e6:.1f} MB")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--tenants", type=int, default=200)
    options = parser.parse_args()

    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        slots = options.tenants // TASK_MANAGERS + 1
        measure(Cluster(options.binary.resolve(), Path(folder), slots, stack), options.tenants)


if __name__ == "__main__":
    main()
