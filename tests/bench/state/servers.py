"""The processes that the benchmark of large state runs."""

import contextlib
import json
import os
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

WAIT_SECONDS_MAX = 1800
LAUNCHER = Path(__file__).resolve().parents[3] / "target/release/millrace-test-server"


def until(condition: Callable[[], object], pause_seconds: float = 0.02) -> None:
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            if condition():
                return
        time.sleep(pause_seconds)
    raise TimeoutError(f"nothing has happened for {WAIT_SECONDS_MAX} s")


def free_port() -> int:
    return int(subprocess.check_output([LAUNCHER, "port"]))


@contextlib.contextmanager
def storage(kind: str) -> Iterator[dict[str, str]]:
    """Provides an empty folder or bucket, and yields the options with which both engines keep their checkpoints there."""
    if kind == "folder":
        with tempfile.TemporaryDirectory() as folder:
            yield {"execution.checkpointing.dir": f"file://{folder}"}
        return
    command = [str(LAUNCHER), "s3", "-volume.max=100", "-master.volumeSizeLimitMB=30000"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        address = json.loads(server.stdout.readline() if server.stdout else "")
        yield {
            "execution.checkpointing.dir": f"s3://{address['bucket']}/checkpoints",
            "s3.endpoint": address["endpoint"],
            "s3.path.style.access": "true",
            "s3.access-key": address["access_key"],
            "s3.secret-key": address["secret_key"],
        }


class Standalone(contextlib.ExitStack):
    """A cluster with a bundle."""

    def __init__(self, binary: Path, bundle: Path, options: dict[str, str]) -> None:
        super().__init__()
        self.address, folder = f"127.0.0.1:{free_port()}", self.enter_context(tempfile.TemporaryDirectory())
        self.command = [str(binary), "standalone", "--slots", "2", "--listen", self.address, "--data-dir", folder]
        self.command += [f"-D{name}={value}" for name, value in options.items()]
        self.start()
        self.callback(self.kill)
        form = (
            b'--x\r\nContent-Disposition: form-data; name="jarfile"; filename="a.mrb"\r\n\r\n'
            + bundle.read_bytes()
            + b"\r\n--x--\r\n"
        )
        self.bundle = self.call("/jars/upload", form)["filename"].rsplit("/", 1)[-1]

    def start(self) -> None:
        self.process = subprocess.Popen(self.command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        if not (self.process.stdout and self.process.stdout.readline()):
            raise RuntimeError(f"the cluster has not started: run {' '.join(self.command)}")

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def call(self, path: str, body: bytes | dict[str, Any] | None = None, method: str | None = None) -> Any:
        headers = {"Content-Type": "multipart/form-data; boundary=x" if isinstance(body, bytes) else "application/json"}
        content = json.dumps(body).encode() if isinstance(body, dict) else body
        with urllib.request.urlopen(
            urllib.request.Request(f"http://{self.address}{path}", content, headers, method=method)
        ) as answer:
            return json.loads(answer.read() or "null")

    def run(self, arguments: str) -> str:
        """Returns the job's path."""
        return f"/jobs/{self.call(f'/jars/{self.bundle}/run', {'programArgsList': arguments.split(), 'parallelism': 1})['jobid']}"

    def details(self, job: str) -> Any:
        details = self.call(job)
        if details["state"] == "FAILED":
            raise RuntimeError(self.call(f"{job}/exceptions"))
        return details

    def run_to_end(self, arguments: str) -> float:
        """Returns the processor seconds of a job."""
        before, job = self.processor_seconds(), self.run(arguments)
        until(lambda: self.details(job)["state"] == "FINISHED", 0.2)
        return self.processor_seconds() - before

    def processor_seconds(self) -> float:
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
        return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")

    def peak_mb(self) -> int:
        return int(Path(f"/proc/{self.process.pid}/status").read_text().split("VmHWM:")[1].split()[0]) // 1024
