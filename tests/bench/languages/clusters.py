"""A standalone cluster whose processor time and memory are measured."""

import os
import re
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from pathlib import Path

from common import TIMEOUT_S, Setting, Word, own_seconds, run, stat_seconds

# Long enough that the number of checkpoints in a run hardly depends on the machine's load. Each job ends with one.
CHECKPOINTS = "execution.checkpointing.interval=30s"
IDLE_S = 15


class Cluster:
    def __init__(self, setting: Setting, compiled: Path, caches: dict[str, str] | None = None) -> None:
        self.binary = setting.binary
        compiled.mkdir(mode=0o700, parents=True, exist_ok=True)
        command: list[Word] = [self.binary, "standalone", "--listen", f"127.0.0.1:{setting.port}", "--slots=24"]
        command += ["--data-dir", tempfile.mkdtemp(dir=setting.folder), f"-Dtaskmanager.sandbox.compile.cache={compiled}"]
        environment = os.environ | (caches or {})
        self.process = subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        assert self.process.stdout
        if not (address := re.search(r"127\.0\.0\.1:\d+", self.process.stdout.readline())):
            self.close()
            sys.exit("the cluster has not started")
        self.address, self.proc = address[0], Path(f"/proc/{self.process.pid}")
        self.client = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def request(self, path: str, body: bytes | None = None) -> bytes:
        with self.client.open(f"http://{self.address}{path}", body, TIMEOUT_S) as answer:
            return bytes(answer.read())

    def submit(self, *words: Word) -> float:
        return run(self.binary, "run", "-m", self.address, "-p", "1", "-Drestart-strategy.type=none", *words)

    def sql(self, text: str) -> None:
        run(self.binary, "sql", "-m", self.address, text=f"USE CATALOG millrace; {text}")

    def job(self, bundle: Path, flags: list[str], source: Path, target: Path) -> float:
        began = own_seconds(self.process.pid)
        self.submit(f"-D{CHECKPOINTS}", bundle, "--", "--input", source, "--output", target, *flags)
        return own_seconds(self.process.pid) - began

    def whole_job(self, bundle: Path, source: Path, target: Path) -> float:
        """Like `job`, with the client and the compiler."""

        def used() -> float:
            return own_seconds(self.process.pid) + stat_seconds((self.proc / "stat").read_text(), 13)

        began = used()
        return self.submit(bundle, "--", "--input", source, "--output", target) + used() - began

    def figure(self, file: str, name: str) -> int:
        return next(int(line.split()[1]) for line in (self.proc / file).read_text().splitlines() if line.startswith(f"{name}:"))

    def private_mb(self) -> float:
        return self.figure("status", "RssAnon") / 1024

    def at_rest(self) -> tuple[float, float]:
        """Returns the milliseconds of processor time, and the kB written to the disk, in a second."""
        began, seconds, written = time.monotonic(), own_seconds(self.process.pid), self.figure("io", "write_bytes")
        time.sleep(IDLE_S)
        elapsed = time.monotonic() - began
        return (own_seconds(self.process.pid) - seconds) * 1e3 / elapsed, (
            self.figure("io", "write_bytes") - written
        ) / 1e3 / elapsed

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
