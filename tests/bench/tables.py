"""Measures reads of a stored table over the PostgreSQL port, while its rows change.

`speed` compares look-ups by key and a GROUP BY with PostgreSQL, which has the same rows and changes.
`panels` refreshes a dashboard for a long time, and reports the cluster's memory and the growth of its metadata log.
"""

import argparse
import json
import random
import re
import socket
import tempfile
import threading
import time
import urllib.request
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from statistics import median

import psycopg
from processes import WAIT_S_MAX, cluster, psql, run, server

COLUMNS = "id INT, region INT, amount BIGINT"
SCRIPT = f"""USE CATALOG millrace;
CREATE TABLE changes ({COLUMNS}) WITH ('connector' = 'stream', 'stream' = 'changes', 'format' = 'json');
CREATE MATERIALIZED TABLE t (PRIMARY KEY (id) NOT ENFORCED) AS TABLE changes;"""
UPSERT = f"""INSERT INTO t SELECT * FROM json_to_recordset(%s) AS changes({COLUMNS})
ON CONFLICT (id) DO UPDATE SET amount = excluded.amount"""
LOOK_UP = "\\set id random(0, :rows - 1)\nSELECT * FROM t WHERE id = :id"
GROUP_BY = "SELECT region, count(*), sum(amount) FROM t GROUP BY region ORDER BY region"
REGIONS = 100
BATCH_ROWS = 10_000
CHANGES_PER_S = 1_000
ROUNDS = 3
ROUND_S = 8
PANELS = 20
# The others look up a key.
SCANNING_PANELS = 4
REFRESH_S = 5
REPORT_S = 60


@dataclass
class Twins:
    rest: str
    port: str
    postgres: str
    rows: int
    folder: Path

    def request(self, path: str, body: bytes | None = None) -> str:
        with urllib.request.urlopen(f"http://{self.rest}/{path}", body, WAIT_S_MAX) as response:
            return str(response.read().decode())

    def write(self, keys: Iterable[int]) -> None:
        rows = [{"id": key, "region": key % REGIONS, "amount": random.randrange(1000)} for key in keys]
        self.request("streams/changes", "\n".join(map(json.dumps, rows)).encode())
        with psycopg.connect(self.postgres) as connection:
            connection.execute(UPSERT, [json.dumps(rows)])

    def fill(self, binary: Path) -> None:
        psql(self.postgres, f"CREATE TABLE t ({COLUMNS}, PRIMARY KEY (id))")
        for first in range(0, self.rows, BATCH_ROWS):
            self.write(range(self.rows)[first : first + BATCH_ROWS])
        psql(self.postgres, "VACUUM ANALYZE")
        (self.folder / "t.sql").write_text(SCRIPT)
        run(binary, "sql", "-m", self.rest, "-f", self.folder / "t.sql")
        self.wait_until_equal()

    def change_until(self, done: threading.Event) -> None:
        while not done.wait(1):
            self.write(random.sample(range(self.rows), CHANGES_PER_S))

    def wait_until_equal(self) -> None:
        deadline = time.monotonic() + WAIT_S_MAX
        while psql(self.port, GROUP_BY) != psql(self.postgres, GROUP_BY):
            assert time.monotonic() < deadline, "the two tables differ"
            time.sleep(1)

    def rate(self, url: str, script: str, *flags: str) -> float:
        (self.folder / "read.sql").write_text(script)
        report = run("pgbench", "-n", "-Mprepared", f"-Drows={self.rows}", "-f", self.folder / "read.sql", *flags, url)
        return float(re.findall(r"tps = ([\d.]+)", report)[0])


def speed(twins: Twins) -> None:
    for name, script, clients in [("look-ups", LOOK_UP, 4), ("GROUP BY", GROUP_BY, 1)]:
        rates = [twins.rate(url, f"{script};\n", f"-c{clients}", f"-T{ROUND_S}") for url in [twins.port, twins.postgres] * ROUNDS]
        ours, theirs = median(rates[::2]), median(rates[1::2])
        print(f"{name}: {ours:,.1f} a second, {ours / theirs:.3f} of PostgreSQL's {theirs:,.1f}", flush=True)


def panels(twins: Twins, process: int, minutes: int) -> None:
    """The first minute has no reads, since checkpoints and posts write to the metadata log too."""

    def log_entries() -> int:
        return int(json.loads(twins.request("cluster/members"))["applied-index"])

    dashboard = f"\\if :client_id < {SCANNING_PANELS}\n{GROUP_BY};\n\\else\n{LOOK_UP};\n\\endif\n"
    for minute in range(minutes + 1):
        entries, rate = log_entries(), 0.0
        if minute:
            rate = twins.rate(twins.port, dashboard, f"-c{PANELS}", f"-R{PANELS / REFRESH_S}", f"-T{REPORT_S}")
        else:
            time.sleep(REPORT_S)
        memory = int(re.findall(r"VmRSS:\s+(\d+)", Path(f"/proc/{process}/status").read_text())[0]) // 1024
        print(f"minute {minute}: {rate:.1f} queries a second, {memory} MB, {log_entries() - entries} log entries", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("part", choices=["speed", "panels"])
    parser.add_argument("binary", type=Path)
    parser.add_argument("--rows", type=int, default=1_000_000)
    parser.add_argument("--minutes", type=int, default=30, help="of the part panels")
    given = parser.parse_args()
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = f"127.0.0.1:{free.getsockname()[1]}"
    with (
        cluster(given.binary, f"-Dpostgres.listen={port}") as (rest, process),
        server("postgres") as postgres,
        tempfile.TemporaryDirectory() as folder,
        ThreadPoolExecutor() as threads,
    ):
        twins = Twins(
            rest, f"postgres://{port}", f"postgres://test@127.0.0.1:{postgres['port']}/postgres", given.rows, Path(folder)
        )
        twins.fill(given.binary)
        done = threading.Event()
        changing = threads.submit(twins.change_until, done)
        try:
            if given.part == "speed":
                speed(twins)
            else:
                panels(twins, process, given.minutes)
        finally:
            done.set()
        changing.result()
        twins.wait_until_equal()


if __name__ == "__main__":
    main()
