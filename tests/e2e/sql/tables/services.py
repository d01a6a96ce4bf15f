"""Runs servers for the tests, and waits for conditions."""

import contextlib
import json
import os
import subprocess
import time
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any, ClassVar

ROOT = Path(__file__).resolve().parents[4]
WAIT_S_MAX = 120
IS_LONG = "MILLRACE_ACCEPTANCE" in os.environ
SEED = int(os.environ.get("MILLRACE_SEED", "0"))
PASSWORD = "tutorial"


def until(read: Callable[[], object], expected: object = True) -> None:
    deadline = time.monotonic() + WAIT_S_MAX
    while (found := read()) != expected:
        assert time.monotonic() < deadline, f"{found!r} has not become {expected!r}"
        time.sleep(0.2)


def run(*command: str | Path, text: str = "") -> str:
    done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=2 * WAIT_S_MAX, check=False)
    if done.returncode:
        raise RuntimeError(done.stdout + done.stderr)
    return done.stdout


def free_address(host: str = "") -> str:
    """The port is not reserved, so it comes with a loopback address that no other test has."""
    host = host or "127." + ".".join(str(1 + byte % 254) for byte in os.urandom(3))
    return f"{host}:{run(ROOT / 'target/debug/millrace-test-server', 'port').strip()}"


@contextlib.contextmanager
def server(kind: str, *settings: str, **variables: str) -> Iterator[dict[str, Any]]:
    """Yields the address of a new server, which ends with its input."""
    command: list[str | Path] = [ROOT / "target/debug/millrace-test-server", kind, *settings]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=os.environ | variables) as process:
        assert process.stdout
        yield json.loads(process.stdout.readline())


class Site(BaseHTTPRequestHandler):
    """Serves JSON documents, keeps what is posted, and registers a subject's first schema."""

    documents: ClassVar[dict[str, Any]] = {}
    posted: ClassVar[list[Any]] = []

    def do_GET(self) -> None:
        self.send_response(200 if self.path in self.documents else 404)
        self.end_headers()
        self.wfile.write(json.dumps(self.documents.get(self.path, {"error_code": 40401})).encode())

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path.startswith("/subjects/"):
            entry = self.documents.setdefault(f"{self.path}/latest", body | {"id": 100 + len(self.documents)})
            self.documents[f"/schemas/ids/{entry['id']}"] = self.documents[self.path] = entry
            return self.do_GET()
        self.posted.append([self.headers["Authorization"], body])
        self.send_response(204)
        return self.end_headers()
