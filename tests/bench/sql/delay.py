"""Measures how long a client waits for a query's first row, and for the result of a row that arrives alone."""

import json
import time
from collections.abc import Callable
from contextlib import closing
from http.client import HTTPConnection
from statistics import median
from typing import Any

from subjects import Cluster

QUERIES = 50
ROWS = 200
# Longer than any buffer waits, so that each row finds the job idle.
PAUSE_S = 0.05
WAIT_S = 120
GENERATED = """CREATE TABLE numbers (n INT) WITH ('connector' = 'datagen', 'number-of-rows' = '1');
SELECT n + {number} FROM numbers"""
STREAMED = """CREATE TABLE orders (item STRING, amount INT) WITH ('connector' = 'stream', 'stream' = 'orders', 'format' = 'json');
SELECT item, SUM(amount) FROM orders GROUP BY item"""


class Client:
    def __init__(self, connection: HTTPConnection) -> None:
        self.connection = connection

    def request(self, method: str, path: str, body: object = None) -> dict[str, Any]:
        data = None if body is None else json.dumps(body).encode()
        self.connection.request(method, path, data, {"Content-Type": "application/json"})
        response = self.connection.getresponse()
        if response.status >= 300:
            raise RuntimeError(f"{method} {path}: {response.read().decode()}")
        return dict(json.load(response))

    def start(self, statement: str) -> str:
        return str(self.request("POST", "/sql/run", {"statement": statement})["jobid"])

    def await_change(self, job: str, position: int) -> None:
        if not self.request("GET", f"/jobs/{job}/changes?from={position}&wait-ms=30000")["changes"]:
            raise RuntimeError(f"job {job} has sent no change at {position}")


def median_ms(step: Callable[[int], None], count: int) -> float:
    """The first step warms up."""
    times = []
    for number in range(count + 1):
        time.sleep(PAUSE_S)
        began = time.monotonic()
        step(number)
        times.append(time.monotonic() - began)
    return median(times[1:]) * 1000


def measure(cluster: Cluster) -> None:
    with closing(HTTPConnection(cluster.address, timeout=WAIT_S)) as connection:
        client = Client(connection)
        query_ms = median_ms(lambda number: client.await_change(client.start(GENERATED.format(number=number)), 0), QUERIES)
        job = client.start(STREAMED)

        def send_row(number: int) -> None:
            client.request("POST", "/streams/orders", {"item": str(number), "amount": 1})
            client.await_change(job, number)

        row_ms = median_ms(send_row, ROWS)
        client.request("PATCH", f"/jobs/{job}?mode=cancel")
    print(f"\nA further query: {query_ms:.1f} ms to its first row. A single row: {row_ms:.1f} ms to its result.")
