"""Joins two inputs whose state is far larger than the process's memory, kills the process on the way, and checks every row.
Then it runs queries whose state is far larger than their sandbox.

Usage: large.py BINARY [KEYS]. With the default, the state has 5 GB.
"""

import json
import re
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

import duckdb
from subjects import Cluster, standalone

MEMORY_BYTES_MAX = 10**9
PADDING_BYTES = 1024
WAIT_S_MAX = 1800
# Each has its number of rows, and gives two numbers.
IN_A_SMALL_SANDBOX = [
    (400_000, "SELECT COUNT(*), SUM(b.i + CHAR_LENGTH(a.pad || b.pad)) FROM t a JOIN t b ON a.i = b.v"),
    (400_000, "SELECT COUNT(*), SUM(n) FROM (SELECT COUNT(DISTINCT pad) AS n FROM t GROUP BY v % 50000)"),
    (
        300_000,
        (
            "SELECT COUNT(*), SUM(v + CHAR_LENGTH(pad)) FROM "
            "(SELECT * FROM t QUALIFY ROW_NUMBER() OVER (PARTITION BY i % 1500 ORDER BY v, i) <= 100)"
        ),
    ),
    (
        3_000,
        "SELECT COUNT(*), SUM(CHAR_LENGTH(later)) FROM (SELECT LAG(pad || pad || pad, 2000) OVER (ORDER BY v, i) AS later FROM t)",
    ),
    (
        300_000,
        (
            "SELECT COUNT(*), SUM(CHAR_LENGTH(b.pad)) FROM (SELECT * FROM t WHERE i < 4) a "
            "JOIN t FOR SYSTEM_TIME AS OF a.arrived b ON a.i = b.zero"
        ),
    ),
]


def script(keys: int, output: Path) -> str:
    """The result reads each side's padding at a place that depends on the other side, so the join has to keep it."""
    sides = [
        f"SELECT i, MOD(i * {factor}, {keys}) AS k, REPEAT(MD5(CAST(i AS STRING)), {PADDING_BYTES // 32}) AS pad FROM numbers"
        for factor in (7654321, 1234567)
    ]
    return f"""
        CREATE TABLE numbers (i BIGINT) WITH ('connector' = 'datagen', 'rows-per-second' = '1000000000',
          'fields.i.kind' = 'sequence', 'fields.i.start' = '0', 'fields.i.end' = '{keys - 1}');
        CREATE TABLE pairs (a BIGINT, b BIGINT, letters STRING)
        WITH ('connector' = 'filesystem', 'path' = '{output}', 'format' = 'csv');
        INSERT INTO pairs SELECT a.i, b.i,
          SUBSTRING(a.pad, CAST(MOD(b.i, 1000) AS INT) + 1, 1) || SUBSTRING(b.pad, CAST(MOD(a.i, 1000) AS INT) + 1, 1)
        FROM ({sides[0]}) AS a JOIN ({sides[1]}) AS b ON a.k = b.k;"""


def run_until(cluster: Cluster, checkpoint_bytes: float) -> tuple[int, int]:
    """Waits for a checkpoint of this size, or for the job's end. Returns the largest checkpoint, and the peak of memory."""

    def get(path: str) -> str:
        with urllib.request.urlopen(f"http://{cluster.address}/v1/{path}", timeout=60) as response:
            return str(response.read().decode())

    largest = 0
    deadline = time.monotonic() + WAIT_S_MAX
    status = ""
    while status != "FINISHED" and largest < checkpoint_bytes:
        time.sleep(1)
        [job] = json.loads(get("jobs"))["jobs"]
        status = job["status"]
        assert status != "FAILED" and time.monotonic() < deadline, get(f"jobs/{job['id']}/exceptions")
        history = json.loads(get(f"jobs/{job['id']}/checkpoints"))["history"]
        largest = max([largest, *(each["state_size"] for each in history if each["status"] == "COMPLETED")])
    return largest, 1024 * int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{cluster.pid}/status").read_text())[0])


def main(binary: Path, keys: int, folder: Path) -> None:
    state_bytes = 2 * keys * PADDING_BYTES
    options = ["--slots=1", f"--file-root={folder}", "-Dstate.backend.type=disk"]
    (folder / "job.sql").write_text(script(keys, folder / "pairs"))
    with standalone(binary, folder / "cluster", *options) as cluster:
        cluster.call("sql", "-d", "-p", "1", "-f", folder / "job.sql", "-Dexecution.checkpointing.interval=2s")
        at_kill, first_peak = run_until(cluster, state_bytes / 2)
        assert at_kill < state_bytes, "the job has ended before the kill"
    with standalone(binary, folder / "cluster", *options) as cluster:
        at_end, second_peak = run_until(cluster, float("inf"))
    peak = max(first_peak, second_peak)
    print(f"Killed at {at_kill / 1e9:.1f} GB of state. The largest has {at_end / 1e9:.1f} GB, in {peak / 1e6:.0f} MB of memory.")
    columns = {"a": "BIGINT", "b": "BIGINT", "letters": "VARCHAR"}
    found = duckdb.sql(f"""
        SELECT COUNT(*), COUNT(DISTINCT a), COUNT(*) FILTER (a * 7654321 % {keys} = b * 1234567 % {keys}
          AND letters = md5(a::VARCHAR)[b % 1000 % 32 + 1] || md5(b::VARCHAR)[a % 1000 % 32 + 1])
        FROM read_csv('{folder}/pairs/part*', header = false, columns = {columns})""").fetchall()
    assert found == [(keys,) * 3], found
    assert at_end > 0.9 * state_bytes and peak < MEMORY_BYTES_MAX


def in_a_small_sandbox(binary: Path, folder: Path) -> None:
    v = "CAST(i * 7654321 % 400009 AS BIGINT)"
    pad = "REPEAT(MD5(CAST(i AS STRING)), 8)"
    with standalone(binary, folder / "small", "--slots=1", "-Dtaskmanager.sandbox.memory=32mb") as cluster:
        for rows, query in IN_A_SMALL_SANDBOX:
            (folder / "job.sql").write_text(f"""
                CREATE TABLE t (i BIGINT, zero BIGINT, v AS {v}, pad AS {pad}, arrived AS PROCTIME())
                WITH ('connector' = 'datagen', 'rows-per-second' = '1000000000', 'fields.zero.min' = '0', 'fields.zero.max' = '0',
                  'fields.i.kind' = 'sequence', 'fields.i.start' = '0', 'fields.i.end' = '{rows - 1}');
                {query}""")
            table = f"WITH t AS (SELECT i, 0 AS zero, {v} AS v, {pad} AS pad FROM range({rows}) each(i))"
            expected = duckdb.sql(table + query.replace("FOR SYSTEM_TIME AS OF a.arrived", "")).fetchall()
            found = cluster.answer(folder / "job.sql", 1)
            assert found.rows == [f"[{a},{b}]" for a, b in expected], f"{query}: {found}"
    print(f"{len(IN_A_SMALL_SANDBOX)} queries have DuckDB's rows in a sandbox of 32 MB.")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(Path(sys.argv[1]).resolve(), int(sys.argv[2]) if sys.argv[2:] else 2_500_000, Path(temporary))
        in_a_small_sandbox(Path(sys.argv[1]).resolve(), Path(temporary))
