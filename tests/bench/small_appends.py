"""Appends single records to a stream on S3, and measures how many objects remain and how long a new leader takes to read them.

The appends go straight to the S3 server. The reads pass a relay that delays each request.
"""

import argparse
import asyncio
import contextlib
import json
import re
import tempfile
import time
import urllib.parse
from pathlib import Path
from typing import Any

from answers import Connection, S3Relay
from processes import run, server
from quiet import Standalone

# Merging counts as finished when the stream's size has not changed for this long.
QUIET_S = 5


def flags(s3: dict[str, Any], endpoint: str) -> list[str]:
    return [
        f"-Ds3.endpoint={endpoint}",
        f"-Ds3.access-key={s3['access_key']}",
        f"-Ds3.secret-key={s3['secret_key']}",
        f"-Dhigh-availability.storageDir=s3://{s3['bucket']}/cluster",
        "-Dtaskmanager.sandbox.compile.prepare-runtimes=false",
        "-Dcluster.version.raise-delay=0 s",
    ]


def record(number: int) -> dict[str, object]:
    return {"id": number, "user": "ada", "amount": 5}


def stream_bytes(cluster: Standalone) -> int:
    return int(json.loads(cluster.request("/streams", "default")[1])["streams"][0]["bytes"])


def count_objects(s3: dict[str, Any]) -> int:
    command = ["curl", "-sSf", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{s3['access_key']}:{s3['secret_key']}"]
    keys: list[str] = []
    while True:
        after = urllib.parse.quote(keys[-1], safe="") if keys else ""
        page = re.findall(r"<Key>(.*?)</Key>", run(*command, f"{s3['endpoint']}/{s3['bucket']}?list-type=2&start-after={after}"))
        if not page:
            return sum("/streams/" in key for key in keys)
        keys += page


async def append_all(cluster: Standalone, appends: int) -> None:
    connection = await Connection.to(cluster.address)
    for number in range(appends):
        await connection.post("/streams/events", record(number))

    earlier_bytes = None
    while (current_bytes := stream_bytes(cluster)) != earlier_bytes:
        earlier_bytes = current_bytes
        await asyncio.sleep(QUIET_S)
    print(f"| Quota for each record | {current_bytes / appends:.0f} bytes |")


def read_all(cluster: Standalone, appends: int) -> None:
    # This opens the stream, which a leader does once.
    stream_bytes(cluster)

    began = time.monotonic()
    _, body = cluster.request("/streams/events", "default")
    print(f"| Reading the stream | {time.monotonic() - began:.2f} s |")
    assert [json.loads(line) for line in body.splitlines()] == [record(number) for number in range(appends)]


async def measure(binary: Path, appends: int) -> None:
    with server("s3") as s3, tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        writer = Standalone(binary, Path(folder), flags(s3, s3["endpoint"]))
        stack.callback(writer.kill)
        await append_all(writer, appends)
        writer.kill()
        print(f"| Objects after {appends} appends | {count_objects(s3)} |", flush=True)

        relay = S3Relay(s3["endpoint"].removeprefix("http://"))
        listener = await asyncio.start_server(relay.serve, "127.0.0.1", 0)
        delayed = flags(s3, f"http://127.0.0.1:{listener.sockets[0].getsockname()[1]}")
        # The relay has to serve the cluster meanwhile.
        reader = await asyncio.to_thread(Standalone, binary, Path(folder), delayed)
        stack.callback(reader.kill)
        await asyncio.to_thread(read_all, reader, appends)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--appends", type=int, default=20_000)
    options = parser.parse_args()
    asyncio.run(measure(options.binary.resolve(), options.appends))


if __name__ == "__main__":
    main()
