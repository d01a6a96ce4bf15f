"""Checks that five careless tenants take neither the leader down nor a sixth tenant's service.

The leader gets the memory budget that it would choose in a container of 1 GiB. Its memory is measured from outside,
together with that of its compilers, so the check needs no privileges.
"""

import argparse
import collections
import contextlib
import itertools
import multiprocessing
import re
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path

from careless import CarelessTenant, Client, job, parsed, table_of
from processes import ROOT, run
from tenants import wait_until

MIB = 1024 * 1024
MEMORY_BYTES_MAX = 1024 * MIB
SLOWDOWN_MAX = 10
# Low enough that the careless tenants' connections reach it.
OPEN_FILES_MAX = 4096

CARELESS_TENANTS = 5
ALONE_S = 30
APPENDS_PER_DEPLOYMENT = 10
APPEND_PAUSE_S = 0.2
PURGE_PAUSE_S = 20
SAMPLE_PAUSE_S = 0.05

ADMIN_TOKEN = "mrt_" + "0" * 32


def hosting_quotas() -> str:
    return str(re.findall(r"_DEFAULT_QUOTAS=(\S+)", (ROOT / "docs/operate/hosting.md").read_text())[0])


def resident_bytes(pid: int) -> int:
    """Includes the process's children. Their executable is the same file, so only their private memory counts."""

    def field(process: int | str, name: str) -> int:
        return 1024 * sum(int(kib) for kib in re.findall(rf"{name}:\s+(\d+)", Path(f"/proc/{process}/status").read_text()))

    total = field(pid, "VmRSS")
    for thread in Path(f"/proc/{pid}/task").iterdir():
        # Threads and children may end at any time.
        with contextlib.suppress(OSError):
            total += sum(field(child, "RssAnon") for child in (thread / "children").read_text().split())
    return total


class Cluster:
    def __init__(self, binary: Path, folder: Path, stack: contextlib.ExitStack) -> None:
        self.binary = binary
        self.folder = folder
        self.stack = stack

        self.leader, announcement = self.start(
            "jobmanager",
            "--listen=127.0.0.1:0",
            "--rpc=127.0.0.1:0",
            "-Dsecurity.authentication.enabled=true",
            f"-Dsecurity.authentication.admin-token={ADMIN_TOKEN}",
            f"-Dtenants.default-quotas={hosting_quotas()}",
            f"-Djobmanager.memory.budget={MEMORY_BYTES_MAX // 2}",
        )
        self.address, rpc = re.findall(r"127\.0\.0\.1:\d+", announcement)[:2]
        self.admin = Client(self.address, ADMIN_TOKEN)
        self.start("taskmanager", f"--jobmanager={rpc}", "--slots=40")

    def start(self, role: str, *flags: str) -> tuple[subprocess.Popen[str], str]:
        """Starts a process, and returns it with the line with which it reports that it is ready."""
        command = [
            "prlimit",
            f"--nofile={OPEN_FILES_MAX}",
            str(self.binary),
            role,
            f"--data-dir={self.folder / role}",
            f"-Dhigh-availability.storageDir={self.folder}/storage",
            *flags,
        ]
        process = subprocess.Popen(
            command,
            stdout=subprocess.PIPE,
            stderr=self.stack.enter_context((self.folder / f"{role}.log").open("w")),
            text=True,
        )
        self.stack.enter_context(process)
        self.stack.callback(process.kill)

        assert process.stdout
        return process, process.stdout.readline()

    def tenant(self, name: str) -> Client:
        self.admin.post("/tenants", {"name": name})
        token = self.admin.post("/tokens", {"role": "developer"}, {"Millrace-Tenant": name})["token"]
        return Client(self.address, token)

    def purge_a_tenant(self) -> None:
        parsed(self.tenant("leaving").form("/deployments/test/test", job(table_of(1)), input="a"))
        parsed(self.admin.send("DELETE", "/tenants/leaving?purge=true"))

    def elections(self) -> int:
        return (self.folder / "jobmanager.log").read_text().count("this JobManager was elected")


class CarefulTenant:
    """Feeds one job, and keeps deploying, upgrading and removing another."""

    def __init__(self, client: Client) -> None:
        self.client = client
        self.appended = 0
        self.versions = itertools.count()
        self.job_id = parsed(client.form("/deployments/steady", job()))["jobId"]

    def append(self) -> None:
        parsed(self.client.send("POST", "/streams/in", b"record\n"))
        self.appended += 1

    def deploy(self) -> None:
        code = job(f"VERSION = {next(self.versions)}", source="other-in", sink="other-out")
        change = parsed(self.client.form("/deployments/changing", code))
        assert change["status"] == "running", change

    def upgrade(self) -> None:
        self.deploy()

    def measure(self, seconds: float) -> dict[str, float]:
        """Returns the median duration of each kind of request."""
        durations = collections.defaultdict(list)
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            for request in [self.append] * APPENDS_PER_DEPLOYMENT + [self.deploy, self.upgrade]:
                began = time.monotonic()
                request()
                durations[request.__name__].append(time.monotonic() - began)
                time.sleep(APPEND_PAUSE_S)
            parsed(self.client.send("DELETE", "/deployments/changing"))
        return {name: statistics.median(values) for name, values in durations.items()}

    def failures(self) -> int:
        wait_until(lambda: self.client.send("GET", "/streams/out")[1].count(b"\n") >= self.appended)
        return len(self.client.get(f"/jobs/{self.job_id}/exceptions")["exceptionHistory"]["entries"])


def repeat_in_background(step: Callable[[], object], pause_s: float, stack: contextlib.ExitStack) -> None:
    stop = threading.Event()

    def repeat() -> None:
        while not stop.wait(pause_s):
            step()

    thread = threading.Thread(target=repeat)
    thread.start()
    stack.callback(thread.join)
    stack.callback(stop.set)


def check(cluster: Cluster, seconds: float) -> list[str]:
    """Prints the figures, and returns the requirements that were missed."""
    samples = [0]
    repeat_in_background(lambda: samples.append(resident_bytes(cluster.leader.pid)), SAMPLE_PAUSE_S, cluster.stack)

    wait_until(lambda: all("the built-in runtimes are ready" in log.read_text() for log in cluster.folder.glob("*.log")))
    run(cluster.binary, "runtimes", "install", "python", "-m", cluster.address, "--token", ADMIN_TOKEN)
    careful = CarefulTenant(cluster.tenant("careful"))
    alone = careful.measure(ALONE_S)

    careless = [CarelessTenant(cluster.tenant(f"careless-{number}")) for number in range(CARELESS_TENANTS)]
    with multiprocessing.get_context("spawn").Pool(CARELESS_TENANTS) as pool, contextlib.ExitStack() as stack:
        running = [pool.apply_async(tenant.run, [seconds]) for tenant in careless]
        repeat_in_background(cluster.purge_a_tenant, PURGE_PAUSE_S, stack)
        crowded = careful.measure(seconds)
        outcomes = sum((result.get() for result in running), collections.Counter[tuple[str, str]]())

    for habit, of_habit in itertools.groupby(sorted(outcomes), key=lambda key: key[0]):
        print(f"{habit}: " + ", ".join(f"{outcomes[key]} times {key[1]}" for key in of_habit))
    for name in alone:
        print(f"Median time to {name}: {alone[name] * 1000:.1f} ms alone, {crowded[name] * 1000:.1f} ms among the others")
    print(f"Peak memory of the leader and its compilers: {max(samples) // MIB} MiB")

    requirements = {
        "the leader stays below its memory limit": max(samples) < MEMORY_BYTES_MAX,
        "the leader keeps leading": cluster.elections() == 1,
        "the careful tenant's job never restarts": careful.failures() == 0,
        "no request ends in an internal error": all(outcome != "500" for _, outcome in outcomes),
    }
    for name in alone:
        requirements[f"to {name} takes at most {SLOWDOWN_MAX} times as long"] = crowded[name] <= SLOWDOWN_MAX * alone[name]
    return [requirement for requirement, is_met in requirements.items() if not is_met]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--seconds", type=float, default=600)
    parser.add_argument("--keep", type=Path, help="a new folder for the cluster's files and logs, which is not deleted")
    options = parser.parse_args()

    with contextlib.ExitStack() as stack:
        folder = options.keep or Path(stack.enter_context(tempfile.TemporaryDirectory()))
        folder.mkdir(exist_ok=True)
        missed = check(Cluster(options.binary.resolve(), folder, stack), options.seconds)

    if missed:
        sys.exit("Missed: " + "; ".join(missed))


if __name__ == "__main__":
    main()
