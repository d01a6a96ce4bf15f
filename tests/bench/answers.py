"""Measures how soon the README's Python job commits its output, and how many answers its callers get.

The job has the default checkpoint interval of one second. The same job without checkpoints is the floor.
"""

import argparse
import asyncio
import contextlib
import itertools
import json
import random
import re
import statistics
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from processes import ROOT, cluster, run, server

INTERVAL_S = 1
EVENT_PAUSE_S = 2
LOOP_S = 5
CALLERS = 64
S3_DELAY_S = 0.03
NO_CHECKPOINTS = "execution.checkpointing.interval=0"

ids = itertools.count()


class Connection:
    """A minimal HTTP client, so that 64 of them leave the processors to the cluster."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.reader = reader
        self.writer = writer

    @classmethod
    async def to(cls, address: str) -> "Connection":
        return cls(*await asyncio.open_connection(*address.split(":")))

    async def send(self, method: str, path: str, body: bytes = b"") -> bytes:
        """Returns the head of the response."""
        self.writer.write(f"{method} {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body)
        head = await self.reader.readuntil(b"\r\n\r\n")
        assert head.startswith(b"HTTP/1.1 200"), head
        return head

    async def post(self, path: str, event: dict[str, object]) -> bytes:
        head = await self.send("POST", path, json.dumps(event).encode())
        return await self.reader.readexactly(int(re.findall(rb"content-length: (\d+)", head)[0]))


class S3Relay:
    """Delays and counts the requests to S3."""

    def __init__(self, target: str) -> None:
        self.target = target
        self.requests = 0

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        upstream = await Connection.to(self.target)
        # Connections that are still open at the end are cancelled, which asyncio would report as errors.
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.gather(self.copy(reader, upstream.writer), self.copy(upstream.reader, writer))

    async def copy(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(ConnectionError):
            while data := await reader.read(1 << 20):
                # The client waits for each response, so a request always starts a new read.
                if data.partition(b"\r\n")[0].endswith(b" HTTP/1.1"):
                    self.requests += 1
                    await asyncio.sleep(S3_DELAY_S)
                writer.write(data)


def payment(user: int = 0) -> dict[str, object]:
    return {"id": next(ids), "user": f"user-{user}", "amount": 1}


@contextlib.contextmanager
def deployment(binary: Path, flags: list[str], options: list[str]) -> Iterator[str]:
    """Starts a cluster with the README's job, and yields its address."""
    readme = (ROOT / "README.md").read_text()
    with cluster(binary, *flags) as (address, _), tempfile.TemporaryDirectory() as folder:
        source = Path(folder, "app.py")
        source.write_text(re.findall(r"```python\n(.*?)```", readme, re.DOTALL)[0])
        run(binary, "runtimes", "install", "python", "-m", address)
        args = "--from stream:payments --key user --to stream:balances"
        fields = [f"code=@{source}", f"args={args}", *(f"option={option}" for option in options)]
        run("curl", "-sS", "--fail-with-body", f"{address}/deployments/balances", *(f"-F{field}" for field in fields))
        yield address


async def isolated_events(address: str, events: int, relay: S3Relay) -> tuple[float, float]:
    """Returns the median time from a plain POST until a follower has the output, and the median requests to S3."""
    poster = await Connection.to(address)
    follower = await Connection.to(address)
    await follower.send("GET", "/streams/balances?follow=true")

    latencies = []
    requests = []
    for _ in range(1 + events):
        requests_before = relay.requests
        began = time.monotonic()
        await poster.post("/streams/payments", payment())
        await follower.reader.readuntil(b"}\n")
        latencies.append(time.monotonic() - began)

        # A fixed pause would always meet the same phase of the interval.
        await asyncio.sleep(EVENT_PAUSE_S + random.uniform(-0.5, 0.5) * INTERVAL_S)
        requests.append(relay.requests - requests_before)

    # The first event only warms the job up.
    return statistics.median(latencies[1:]), statistics.median(requests[1:])


async def answers_per_interval(address: str, callers: int) -> float:
    end = time.monotonic() + LOOP_S

    async def call(user: int) -> int:
        connection = await Connection.to(address)
        answers = 0
        while time.monotonic() < end:
            event = payment(user)
            answer = json.loads(await connection.post("/streams/payments?answer=balances&match=id", event))
            assert answer["id"] == event["id"], answer
            answers += 1
        return answers

    began = time.monotonic()
    answers = await asyncio.gather(*(call(user) for user in range(callers)))
    return sum(answers) * INTERVAL_S / (time.monotonic() - began)


async def measure(binary: Path, events: int, rounds: int) -> None:
    with server("s3") as s3:
        relay = S3Relay(s3["endpoint"].removeprefix("http://"))
        listener = await asyncio.start_server(relay.serve, "127.0.0.1", 0)
        on_s3 = [
            f"-Ds3.endpoint=http://127.0.0.1:{listener.sockets[0].getsockname()[1]}",
            f"-Ds3.access-key={s3['access_key']}",
            f"-Ds3.secret-key={s3['secret_key']}",
            f"-Dhigh-availability.storageDir=s3://{s3['bucket']}/cluster",
            f"-Dexecution.checkpointing.dir=s3://{s3['bucket']}/checkpoints",
        ]

        print("| Setup | POST to output | Requests to S3 | Answers per interval to 1 caller | To 64 callers |")
        print("| --- | ---: | ---: | ---: | ---: |")
        for name, flags, options in [("Disk", [], []), ("Disk, no checkpoints", [], [NO_CHECKPOINTS]), ("S3", on_s3, [])]:
            with contextlib.ExitStack() as stack:
                # The relay has to serve the cluster while it starts.
                address = await asyncio.to_thread(stack.enter_context, deployment(binary, flags, options))
                latency_s, requests = await isolated_events(address, events, relay)
                rates = [[await answers_per_interval(address, callers) for callers in (1, CALLERS)] for _ in range(rounds)]

            one, many = (statistics.median(column) for column in zip(*rates, strict=True))
            print(f"| {name} | {latency_s * 1000:.1f} ms | {requests:g} | {one:.1f} | {many:.0f} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--events", type=int, default=15)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    asyncio.run(measure(options.binary.resolve(), options.events, options.rounds))


if __name__ == "__main__":
    main()
