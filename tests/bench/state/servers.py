"""The processes that the benchmark of large state runs."""

import contextlib
import json
import os
import socket
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

WAIT_SECONDS_MAX = 1800


def until(condition: Callable[[], object], pause_seconds: float = 0.02) -> None:
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            if condition():
                return
        time.sleep(pause_seconds)
    raise TimeoutError(f"nothing has happened for {WAIT_SECONDS_MAX} s")


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


@contextlib.contextmanager
def storage(kind: str) -> Iterator[dict[str, str]]:
    """Provides an empty folder or bucket, and yields the options with which both engines keep their checkpoints there."""
    with tempfile.TemporaryDirectory() as folder:
        if kind == "folder":
            yield {"execution.checkpointing.dir": f"file://{folder}"}
            return
        names = [f"{part}.port{suffix}" for part in ["master", "volume", "filer", "s3"] for suffix in ["", ".grpc"]]
        ports = dict(zip(names, free_ports(len(names)), strict=True))
        identity = {"name": "bench", "credentials": [{"accessKey": "bench", "secretKey": "bench"}], "actions": ["Admin"]}
        Path(folder, "s3.json").write_text(json.dumps({"identities": [identity]}))
        command = [
            "weed",
            "server",
            "-ip=127.0.0.1",
            "-ip.bind=127.0.0.1",
            "-filer",
            "-s3",
            "-s3.iam=false",
            "-s3.config=s3.json",
            "-dir=.",
        ]
        command += [
            "-master.telemetry=false",
            "-s3.port.lance=0",
            "-s3.port.iceberg=0",
            "-volume.max=100",
            "-volume.minFreeSpace=0",
        ]
        command += [f"-{name}={port}" for name, port in ports.items()]
        with subprocess.Popen(command, cwd=folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as server:
            try:
                until(lambda: socket.create_connection(("127.0.0.1", ports["s3.port"])))
                urllib.request.urlopen(
                    urllib.request.Request(f"http://127.0.0.1:{ports['filer.port']}/buckets/state/", method="POST")
                )
                yield {
                    "execution.checkpointing.dir": "s3://state/checkpoints",
                    "s3.endpoint": f"http://127.0.0.1:{ports['s3.port']}",
                    "s3.path.style.access": "true",
                    "s3.access-key": "bench",
                    "s3.secret-key": "bench",
                }
            finally:
                server.kill()


class Standalone(contextlib.ExitStack):
    """A cluster with a bundle."""

    def __init__(self, binary: Path, bundle: Path, options: dict[str, str]) -> None:
        super().__init__()
        self.address, folder = f"127.0.0.1:{free_ports(1)[0]}", self.enter_context(tempfile.TemporaryDirectory())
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
