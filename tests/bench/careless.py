"""A careless tenant: it does everything at once that is expensive for the leader. `neighbours.py` runs five of them."""

import collections
import contextlib
import http.client
import io
import json
import os
import random
import resource
import threading
import time
import uuid
import zipfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

from processes import ROOT, WAIT_S_MAX

RETRY_S = 0.1
IMPATIENCE_S = 3
READERS = 250
CALLERS = 8
LEAKED_CONNECTIONS_MAX = 1_000
LARGE_APPEND = ("0" * 99 + "\n") * 80_000

JOB = """import time
from millrace import application, streams

{top}

def step(record):
    {step}
    return record

@application
def app(env, args):
    (env.read(streams.text("{source}"), uid="in").map(step).key_by()
        .fold(lambda count, record: (count or 0) + 1, uid="count").map(lambda pair: pair[0])
        .write(streams.text("{sink}"), uid="out"))
"""

ECHO = b"""from millrace import application, streams

@application
def app(env, args):
    env.read(streams.json("questions"), uid="in").map(dict).write(streams.json("answers"), uid="out")
"""

TABLE = """USE CATALOG millrace;
CREATE TABLE numbers (n BIGINT) WITH ('connector' = 'stream', 'stream' = 'numbers', 'format' = 'json');
CREATE MATERIALIZED TABLE counts AS SELECT n, COUNT(*) AS total FROM numbers GROUP BY n;
"""
QUERY = "USE CATALOG millrace; SELECT COUNT(*) FROM counts a JOIN counts b ON a.n = b.n"


def job(top: str = "", step: str = "", source: str = "in", sink: str = "out") -> bytes:
    return JOB.format(top=top, step=step, source=source, sink=sink).encode()


def table_of(megabytes: int) -> str:
    return f'TABLE = b"x" * {megabytes}_000_000\nprint("loading" * 1000)'


class Client:
    """Sends a tenant's requests, each on a new connection."""

    def __init__(self, address: str, token: str) -> None:
        self.address = address
        self.headers = {"Authorization": f"Bearer {token}"}

    def send(
        self, method: str, path: str, body: bytes = b"", headers: dict[str, str] | None = None, timeout: float = WAIT_S_MAX
    ) -> tuple[int, bytes]:
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=timeout)) as connection:
            connection.request(method, path, body, self.headers | (headers or {}))
            response = connection.getresponse()
            return response.status, response.read()

    def form(self, path: str, code: bytes, name: str = "app.py", timeout: float = WAIT_S_MAX, **fields: str) -> tuple[int, bytes]:
        boundary = uuid.uuid4().hex
        parts = [(f'name="code"; filename="{name}"', code)]
        parts += [(f'name="{field}"', value.encode()) for field, value in fields.items()]

        body = b""
        for disposition, content in parts:
            body += f"--{boundary}\r\nContent-Disposition: form-data; {disposition}\r\n\r\n".encode() + content + b"\r\n"
        body += f"--{boundary}--\r\n".encode()
        return self.send("POST", path, body, {"Content-Type": f"multipart/form-data; boundary={boundary}"}, timeout)

    def get(self, path: str) -> Any:
        return parsed(self.send("GET", path))

    def post(self, path: str, body: object, headers: dict[str, str] | None = None) -> Any:
        return parsed(self.send("POST", path, json.dumps(body).encode(), headers))


def parsed(response: tuple[int, bytes]) -> Any:
    status, body = response
    assert status < 300, body
    return json.loads(body)


def unique_bundle(padding_bytes: int) -> bytes:
    """Returns a bundle that no cache has. A custom section makes its component large and different from all others."""
    name = b"padding"
    section = bytes([len(name)]) + name + random.randbytes(padding_bytes)
    size = bytes((len(section) >> shift) & 0x7F | (0x80 if shift < 28 else 0) for shift in range(0, 35, 7))

    packed = io.BytesIO()
    with zipfile.ZipFile(ROOT / "target/bundles/nexmark.mrb") as original, zipfile.ZipFile(packed, "w") as copy:
        for path in original.namelist():
            extra = b"\0" + size + section if Path(path).suffix == ".wasm" else b""
            copy.writestr(path, original.read(path) + extra)
    return packed.getvalue()


class CarelessTenant:
    def __init__(self, client: Client) -> None:
        """Creates the data and jobs that its habits use."""
        self.client = client
        self.leaked: list[http.client.HTTPConnection] = []

        for _ in range(5):
            parsed(client.send("POST", "/streams/events", LARGE_APPEND.encode()))
        numbers = "".join(f'{{"n": {number}}}\n' for number in range(100_000)).encode()
        parsed(client.send("POST", "/streams/numbers", numbers))
        client.post("/sql/run", {"statement": TABLE})

        parsed(client.send("POST", "/streams/in", numbers))
        parsed(client.form("/deployments/counts", job(), option="execution.checkpointing.interval=10ms"))
        parsed(client.form("/deployments/loop", job(source="loop", sink="loop")))
        parsed(client.send("POST", "/streams/loop", numbers))

        parsed(client.form("/deployments/echo", ECHO))

        uploaded = parsed(client.form("/jars/upload", job(table_of(100))))
        self.large_job = Path(uploaded["filename"]).name

    def test(self) -> int:
        return self.client.form("/deployments/large/test", job(table_of(200), "time.sleep(2)"), input="a")[0]

    def abandon_test(self) -> int:
        return self.client.form("/deployments/hangs/test", job(step="while True: pass"), timeout=IMPATIENCE_S, input="a")[0]

    def plan(self) -> int:
        return self.client.send("GET", f"/jars/{self.large_job}/plan")[0]

    def preview(self) -> int:
        return self.client.form("/deployments/counts/preview", job(table_of(100)))[0]

    def upgrade(self) -> int:
        code = job(f"{table_of(50)}  # {uuid.uuid4()}")
        return self.client.form("/deployments/counts", code, option="execution.checkpointing.interval=10ms")[0]

    def view_state(self) -> int:
        status, body = self.client.send("GET", "/deployments/counts")
        if status != 200:
            return status
        return self.client.send("GET", f"/jobs/{json.loads(body)['jobId']}/state?operator=count")[0]

    def query(self) -> int:
        return self.client.send("POST", "/sql/query", json.dumps({"statement": QUERY}).encode())[0]

    def upload(self) -> int:
        status, body = self.client.form("/jars/upload", unique_bundle(20_000_000), "app.mrb")
        if status == 200:
            self.client.send("DELETE", f"/jars/{Path(json.loads(body)['filename']).name}")
        return status

    def read(self) -> int:
        time.sleep(random.uniform(0, 5))
        return self.client.send("GET", f"/streams/events?limit=10&from={random.randrange(400_000)}")[0]

    def wait_for_answer(self) -> int:
        event = json.dumps({"id": uuid.uuid4().hex}).encode()
        return self.client.send("POST", "/streams/questions?answer=answers&match=id", event)[0]

    def leak_connection(self) -> int:
        time.sleep(RETRY_S)
        if len(self.leaked) == LEAKED_CONNECTIONS_MAX:
            self.leaked.pop(0).close()

        connection = http.client.HTTPConnection(self.client.address, timeout=WAIT_S_MAX)
        self.leaked.append(connection)
        connection.request("GET", "/streams", headers=self.client.headers)
        response = connection.getresponse()
        response.read()
        return response.status

    def run(self, seconds: float) -> collections.Counter[tuple[str, str]]:
        """Repeats all habits side by side, and counts the outcomes of each. Needs a process of its own."""
        # Real clients would not compete for the cluster's processors.
        os.nice(19)
        _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
        outcomes: list[tuple[str, str]] = []

        def repeat(habit: Callable[[], int]) -> None:
            while True:
                try:
                    outcome = str(habit())
                except (OSError, http.client.HTTPException) as error:
                    outcome = type(error).__name__
                outcomes.append((habit.__name__, outcome))
                if outcome != "200":
                    time.sleep(RETRY_S)

        habits: list[Callable[[], int]] = [self.preview, self.upgrade, self.view_state, self.leak_connection]
        habits += [self.test, self.abandon_test, self.query, self.upload] * 4 + [self.plan] * 12 + [self.read] * READERS
        habits += [self.wait_for_answer] * CALLERS
        for habit in habits:
            threading.Thread(target=repeat, args=[habit], daemon=True).start()

        time.sleep(seconds)
        return collections.Counter(outcomes.copy())
