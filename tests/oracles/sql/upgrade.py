"""Starts queries on the SQL runtime of the previous release, and resumes them from their savepoints on today's. DuckDB judges.

Usage: upgrade.py BINARY RELEASED_BINARY
"""

import json
import random
import re
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path

import duckdb
from subjects import Cluster, standalone

ROWS_PER_PART = 1500
WAIT_S_MAX = 120
MANIFEST = """application = { name = "query", version = "0.1.0", entry = "query" }
components.query = { path = "query.wasm", runtime = "sql", files = ["query.sql"] }
"""
LATEST = "(SELECT * FROM t QUALIFY ROW_NUMBER() OVER (PARTITION BY i % 700 ORDER BY i DESC) = 1)"
SLIDING = "TABLE({}(TABLE t, DESCRIPTOR(ts), INTERVAL '1' SECOND, INTERVAL '5' SECOND)) GROUP BY k, window_start, window_end"
DISTINCT = "SELECT k, COUNT(DISTINCT v % 300), COUNT(*) FROM"
COLLECTED = "SELECT CARDINALITY(ARRAY_AGG(v)), CAST(2 * PERCENTILE(v, 0.5) AS INT), COALESCE(COLLECT(v > 500)[TRUE], 0) FROM"
COLLECTED_BY_DUCKDB = "SELECT COUNT(*), CAST(2 * median(v) AS INT), COUNT(*) FILTER (v > 500) FROM"
MOVING = "SELECT k, i, COUNT(*) OVER (PARTITION BY k ORDER BY {} PRECEDING) FROM t"
FIRST = "SELECT k, v, ms FROM t QUALIFY ROW_NUMBER() OVER (PARTITION BY k, v ORDER BY {}) = 1"
NEARBY = "SELECT a.k, a.i, b.i FROM t a LEFT JOIN t b ON a.v = b.v + 1 AND {}"
# Each has three integers. DuckDB's form follows, if it differs.
QUERIES = [
    ["SELECT v % 50, COUNT(DISTINCT v), SUM(v) FROM t GROUP BY v % 50"],
    [f"SELECT k, MIN(v), COUNT(DISTINCT v) FROM {LATEST} GROUP BY k"],
    ["SELECT a.k, a.i, b.i FROM t a JOIN t b ON a.k = b.k AND b.v BETWEEN a.v + 1 AND a.v + 2"],
    [f"SELECT a.k, a.i, b.i FROM {LATEST} a LEFT JOIN {LATEST} b ON a.k = b.k AND b.v < a.v - 980"],
    ["SELECT k, i, v FROM t WHERE v > (SELECT SUM(v) % 1000 FROM t)"],
    ["SELECT k, i, v FROM t QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY v, i) <= 100"],
    [f"SELECT k, i, v FROM {LATEST} QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY v, i) <= 70"],
    ["SELECT k, i, SUM(v) OVER (PARTITION BY k ORDER BY v, i ROWS 3 PRECEDING) FROM t"],
    [f"{COLLECTED} {LATEST} GROUP BY k", f"{COLLECTED_BY_DUCKDB} {LATEST} GROUP BY k"],
    [f"{COLLECTED} {SLIDING.format('HOP')}", f"{COLLECTED_BY_DUCKDB} t, range(5) back(j) GROUP BY k, ms // 1000 - j"],
    [f"{DISTINCT} {SLIDING.format('HOP')}", f"{DISTINCT} t, range(5) back(j) GROUP BY k, ms // 1000 - j"],
    [
        f"{DISTINCT} {SLIDING.format('CUMULATE')}",
        f"{DISTINCT} t, range(5) ends(j) WHERE ms // 1000 % 5 <= j GROUP BY k, ms // 5000, j",
    ],
    [
        f"{DISTINCT} TABLE(TUMBLE(TABLE t, DESCRIPTOR(ts), INTERVAL '5' SECOND)) GROUP BY k, window_start, window_end",
        f"{DISTINCT} t GROUP BY k, ms // 5000",
    ],
    [MOVING.format("ts RANGE INTERVAL '1' SECOND"), MOVING.format("ms RANGE 1000")],
    [FIRST.format("ts"), FIRST.format("ms")],
    [NEARBY.format("b.ts BETWEEN a.ts AND a.ts + INTERVAL '3' SECOND"), NEARBY.format("b.ms BETWEEN a.ms AND a.ms + 3000")],
    ["SELECT v % 3, v, SUM(i) FROM t GROUP BY v QUALIFY ROW_NUMBER() OVER (PARTITION BY v % 3 ORDER BY SUM(i) DESC, v) <= 3"],
]
# These come last, and have a time to live.
EXPIRING = [
    [f"SELECT a.i, a.v, b.n FROM {LATEST} a LEFT JOIN (SELECT v, COUNT(*) AS n FROM t GROUP BY v) b ON a.v + 1 = b.v"],
    ["SELECT v % 40, COUNT(DISTINCT v), SUM(v) FROM t GROUP BY v % 40"],
    ["SELECT n % 3, MIN(n), COUNT(DISTINCT n) FROM (SELECT SUM(v) AS n FROM t GROUP BY i % 90) GROUP BY n % 3"],
]


def script(folder: Path) -> str:
    text = f"""CREATE TABLE t (i BIGINT, k BIGINT, v BIGINT, ms BIGINT, ts AS TO_TIMESTAMP_LTZ(ms, 3),
          WATERMARK FOR ts AS ts - INTERVAL '2' SECOND)
        WITH ('connector' = 'filesystem', 'path' = '{folder}/in', 'format' = 'json', 'source.monitor-interval' = '100 ms');"""
    for number, query in enumerate([["SELECT i, i, i FROM t"], *QUERIES, *EXPIRING]):
        text += "SET 'table.exec.state.ttl' = '1 d';" * (query in EXPIRING)
        text += f"""CREATE TABLE out{number} (a BIGINT, b BIGINT, c BIGINT)
            WITH ('connector' = 'filesystem', 'path' = '{folder}/out{number}', 'format' = 'debezium-json');
            INSERT INTO out{number} {query[0]};"""
    return text


def result(folder: Path) -> Counter[tuple[int, ...]]:
    rows: Counter[tuple[int, ...]] = Counter()
    for event in (json.loads(line) for file in folder.glob("part*") for line in file.read_text().splitlines()):
        rows[tuple((event["after"] or event["before"]).values())] += 1 if event["after"] else -1
    return rows


def wait(holds: Callable[[], bool]) -> None:
    deadline = time.monotonic() + WAIT_S_MAX
    while not holds():
        assert time.monotonic() < deadline, "the job has not read its input"
        time.sleep(0.2)


def run_part(cluster: Cluster, folder: Path, part: int, flags: list[str], stop_flags: list[str]) -> list[str]:
    """Runs the job over more rows, and returns the flags with which it resumes."""
    dice = random.Random(part)
    numbers = range(part * ROWS_PER_PART, (part + 1) * ROWS_PER_PART)
    rows = [{"i": i, "k": i % 3, "v": dice.randrange(1000), "ms": 10_000 + 9 * i + dice.randrange(1500)} for i in numbers]
    with (folder / "in/rows.json").open("a") as file:
        file.writelines(json.dumps(row) + "\n" for row in rows)
    said = cluster.call("run", "-d", "-Dexecution.checkpointing.interval=300ms", *flags, folder / "query.mrb")
    wait(lambda: len(result(folder / "out0")) == numbers.stop)
    return stop(cluster, said, folder, stop_flags)


def stop(cluster: Cluster, submitted: str, folder: Path, flags: list[str]) -> list[str]:
    said = cluster.call("stop", re.findall(r"\b[0-9a-f]{32}\b", submitted)[0], "-p", folder / "savepoints", *flags)
    return ["-Dexecution.state-recovery.path=" + re.findall(r"\S*/savepoints/[\w-]+", said)[-1]]


def index_outlives_rows(cluster: Cluster, folder: Path) -> None:
    """A range join builds its index late in its rows' life. They expire, and then an upgrade removes the time to live."""
    ttl_s = 8
    text = "".join(
        f"""CREATE TABLE {name} (v BIGINT) WITH ('connector' = 'filesystem', 'path' = '{folder}/{name}', 'format' = 'csv',
          'source.monitor-interval' = '100 ms');"""
        for name in ("l", "r")
    )
    text += f"""CREATE TABLE pairs (a BIGINT, b BIGINT)
        WITH ('connector' = 'filesystem', 'path' = '{folder}/pairs', 'format' = 'debezium-json');
        INSERT INTO pairs SELECT l.v, r.v FROM l JOIN r ON l.v BETWEEN r.v AND r.v + 1;"""

    def add(name: str, values: range, pause_s: float) -> None:
        with (folder / name).open("a") as file:
            file.writelines(f"{value}\n" for value in values)
        # The rows have to age, and to arrive in this order.
        time.sleep(pause_s)

    def start(options: str, *flags: str) -> str:
        (folder / "job.sql").write_text(options + text)
        return cluster.call("sql", "-d", "-f", folder / "job.sql", "-Dexecution.checkpointing.interval=300ms", *flags)

    add("l", range(0), 0)
    add("r", range(0), 0)
    job = start(f"SET 'table.exec.state.ttl' = '{ttl_s} s';")
    add("r", range(200), 0.7 * ttl_s)
    add("l", range(10, 16), 0.5 * ttl_s)
    start("", *stop(cluster, job, folder, []))
    add("r", range(1000, 1200), 2)
    add("l", range(1005, 1151, 145), 0)
    wait(lambda: result(folder / "pairs")[1150, 1150] == 1)
    assert result(folder / "pairs")[1005, 1005] == 1


def main(binary: Path, released: Path, folder: Path) -> None:
    (folder / "in").mkdir()
    project = folder / "project"
    project.mkdir()
    (project / "millrace.toml").write_text(MANIFEST)
    (project / "query.sql").write_text(script(folder))
    build: list[str | Path] = ["build", project, "--output", folder]
    with standalone(binary, folder / "cluster", "--slots=2", f"--file-root={folder}") as cluster:
        subprocess.run([released, *build], check=True)
        resume = run_part(cluster, folder, 0, [], [])
        subprocess.run([binary, *build], check=True)
        resume = run_part(cluster, folder, 1, resume, [])
        run_part(cluster, folder, 2, [*resume, "-p", "2"], ["--drain"])
        index_outlives_rows(cluster, folder)
    duckdb.sql(f"CREATE VIEW t AS FROM read_json('{folder}/in/rows.json')")
    for number, query in enumerate(QUERIES + EXPIRING, 1):
        expected = Counter(duckdb.sql(query[-1]).fetchall())
        assert expected and result(folder / f"out{number}") == expected, query[0]
    print(f"{len(QUERIES + EXPIRING)} queries have DuckDB's rows.")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve(), Path(temporary))
