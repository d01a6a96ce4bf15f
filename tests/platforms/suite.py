"""What all suites share: steps, the commands of the docs, a client of the REST API, and the jobs whose output is checked."""

import contextlib
import http.client
import json
import os
import re
import ssl
import subprocess
import sys
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any, TypeVar

ROOT = Path(__file__).resolve().parents[2]
PATIENCE_S = 300
# While processes are replaced, requests fail in these ways.
PASSING = (OSError, http.client.HTTPException)
T = TypeVar("T")


def sh(script: str, **variables: str) -> str:
    """Runs commands, and returns their output. Ends what they leave in the background."""
    command = ["bash", "-euo", "pipefail", "-c", f"trap 'kill $(jobs -p) 2>/dev/null || true' EXIT\n{script}"]
    done = subprocess.run(
        command, env=os.environ | variables, capture_output=True, text=True, timeout=2 * PATIENCE_S, check=False
    )
    assert done.returncode == 0, f"{script}\n{done.stdout}{done.stderr}"
    return done.stdout


def follow(page: str, heading: str, **variables: str) -> str:
    """Runs the commands below a heading of the docs."""
    section = (ROOT / "docs" / page).read_text().split(f"# {heading}\n")[1].split("\n#")[0]
    blocks = re.findall(r"```sh\n(.*?)```", section, re.DOTALL)
    assert blocks, f"{page} has no commands below {heading}"
    return sh("".join(blocks), **variables)


def until(what: str, look: Callable[[], T | None]) -> T:
    """Waits until `look` returns something true."""
    deadline, last = time.monotonic() + PATIENCE_S, None
    while time.monotonic() < deadline:
        try:
            if found := look():
                return found
        except PASSING as error:
            last = error
        time.sleep(0.3)
    raise AssertionError(f"waited in vain for {what}; last error: {last}")


@contextlib.contextmanager
def repeating(action: Callable[[], object]) -> Iterator[None]:
    """Repeats an action in the background, four times a second."""
    done = threading.Event()
    failures: list[BaseException] = []

    def repeat() -> None:
        try:
            while not done.wait(0.25):
                with contextlib.suppress(*PASSING):
                    action()
        except BaseException as error:
            failures.append(error)
            raise

    thread = threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
    assert not failures, failures


def kill(matches: Callable[[Path], bool]) -> None:
    """Sends SIGKILL to the one process of Millrace in the platform whose folder in /proc matches."""
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (process / "cmdline").read_text().split("\0")[1:2] in (["jobmanager"], ["taskmanager"]) and matches(process):
                found.append(int(process.name))
    assert len(found) == 1, found
    os.kill(found[0], 9)


class Api:
    def __init__(self, url: str, token: str, tls: ssl.SSLContext | None = None) -> None:
        self.url, self.token, self.tls = url, token, tls

    def text(self, path: str, body: str | None = None, key: str | None = None) -> str:
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "text/plain"} | (
            {"Idempotency-Key": key} if key else {}
        )
        request = urllib.request.Request(self.url + path, body.encode() if body else None, headers)
        with urllib.request.urlopen(request, timeout=10, context=self.tls) as answer:
            return str(answer.read().decode())

    def get(self, path: str) -> Any:
        """Returns an answer as soon as the cluster gives one."""
        return json.loads(until(path, lambda: self.text(path)))

    def millrace(self, arguments: str, binary: str = "millrace") -> str:
        authority = {"MILLRACE_CERTIFICATE_AUTHORITY": "certs/rest/ca.crt"} if self.tls else {}
        return sh(f"{binary} {arguments}", MILLRACE_JOBMANAGER=self.url, MILLRACE_TOKEN=self.token, **authority)

    def newest_job(self) -> "Job":
        return Job(self, max(self.get("/jobs/overview")["jobs"], key=lambda job: job["start-time"])["jid"])


class Job:
    def __init__(self, api: Api, job: str) -> None:
        self.api, self.id = api, job

    def get(self, path: str = "") -> Any:
        return self.api.get(f"/jobs/{self.id}{path}")

    def restarts(self) -> int:
        return sum(int(metric["value"]) for metric in self.get("/metrics?get=numRestarts"))

    def exceptions(self) -> set[tuple[int, str]]:
        entries = self.get("/exceptions")["exceptionHistory"]["entries"]
        return {(one["timestamp"], one["stacktrace"]) for entry in entries for one in [entry, *entry["concurrentExceptions"]]}

    def says(self, *patterns: str) -> None:
        """Waits until the job's reason for waiting or one of its exceptions matches all patterns."""

        def look() -> list[str]:
            texts = [self.get().get("waiting-for", ""), *(text for _, text in self.exceptions())]
            return [text for text in texts if all(re.search(pattern, text) for pattern in patterns)]

        print("    " + until(f"the job to say {patterns}", look)[0].splitlines()[0])

    def makes_progress(self) -> None:
        """Waits for a checkpoint that begins from now on."""
        now = time.time() * 1000

        def look() -> bool:
            assert self.get()["state"] not in ("FAILED", "CANCELED", "FINISHED"), self.exceptions()
            return bool((self.get("/checkpoints")["latest"].get("completed") or {}).get("trigger_timestamp", 0) > now)

        until("a new checkpoint", look)

    @contextlib.contextmanager
    def undisturbed(self) -> Iterator[None]:
        """Checks that the job counts no restart and no exception. It looks all the time, since a new leader may forget both."""
        restarts, began = [self.restarts()], time.time() * 1000
        exceptions: set[tuple[int, str]] = set()

        def look() -> None:
            restarts.append(self.restarts())
            exceptions.update(entry for entry in self.exceptions() if entry[0] >= began)

        with repeating(look):
            yield
            self.makes_progress()
        look()
        assert not exceptions, exceptions
        assert max(restarts) == restarts[0] and restarts == sorted(restarts, reverse=True), f"restarts: {restarts}"


def check_tally(folder: Path) -> int:
    """Checks the committed output of the example `tally` after a stop: each number once, with its count. Returns their number."""
    files = [path for path in folder.rglob("*") if path.is_file() and not path.name.startswith((".", "_"))]
    rows = sorted(tuple(map(int, line.split(",")[:2])) for path in files for line in path.read_text().splitlines())
    wrong = [(row, number) for number, row in enumerate(rows) if row != (number, number // 10 + 1)]
    assert rows and not wrong, f"{len(rows)} rows; the first wrong ones, with their positions: {wrong[:5]}"
    return len(rows)


def stop_tally(job: Job, folder: Path) -> None:
    """Stops the job, and checks that its output is exact and as long as its counter says."""
    job.makes_progress()
    job.api.millrace(f"stop {job.id}")
    counters = {one["name"]: one["value"] for one in job.get("/accumulators")["user-task-accumulators"]}
    rows = check_tally(folder)
    assert rows == int(float(counters["largest"])) + 1, (rows, counters)
    print(f"    {rows} rows, each exactly once")


def main(name: str, begin: Callable[[], T], steps: Sequence[Callable[[T], None]], end: Callable[[T], None]) -> None:
    """Runs the steps that the command line names, or all, between `begin` and `end`."""
    known = {step.__name__.replace("_", "-"): step for step in steps}
    named = [argument for argument in sys.argv[1:] if argument != "--list"]
    if unknown := set(named) - set(known):
        sys.exit(f"there is no step {', '.join(unknown)}; there are: {', '.join(known)}")
    if "--list" in sys.argv:
        print("\n".join(f"{step:20} {(action.__doc__ or '').splitlines()[0]}" for step, action in known.items()))
        return
    os.chdir(ROOT / "target/platforms" / name)
    Path("deploy").symlink_to(ROOT / "deploy")
    Path("target").mkdir()
    Path("target/bundles").symlink_to(ROOT / "target/bundles")
    # `millrace login` and helm save their settings there.
    os.environ |= {f"XDG_{kind}_HOME": str(Path(kind.lower()).absolute()) for kind in ("CONFIG", "CACHE", "DATA")}
    for variable in [variable for variable in os.environ if variable.startswith("MILLRACE_")]:
        del os.environ[variable]

    @contextlib.contextmanager
    def timed(step: str) -> Iterator[None]:
        print(f"{step} …", flush=True)
        began = time.monotonic()
        yield
        print(f"{step} passed in {time.monotonic() - began:.0f} s", flush=True)

    with timed("begin"):
        cluster = begin()
    for step, action in known.items():
        if step in named or not named:
            with timed(step):
                action(cluster)
    with timed("end"):
        end(cluster)
