"""Measures mirrors of a PostgreSQL table.

`sink` compares the time of a first copy into PostgreSQL with that of other binaries, and of COPY between two psql.
`memory` reports the cluster's memory for a copy into PostgreSQL, and for one transaction that updates every row.
`lag` mirrors a large table into Iceberg under random updates, and reports the greatest age of the copy, and the cluster's memory.
"""

import argparse
import os
import re
import subprocess
import tempfile
import time
from pathlib import Path
from statistics import median

import boto3
import psycopg
from processes import WAIT_S_MAX, cluster, psql, run, server
from pyiceberg.catalog import load_catalog

TABLE = "CREATE TABLE t (id int PRIMARY KEY, n int, at timestamptz, note varchar(80))"
COPIED_ROWS = 2_000_000
MEMORY_ROWS = [100_000, 1_000_000]
ROUNDS = 3
UPDATES_PER_S = 1_000
COMMIT_INTERVAL_S = 10
LOAD_S = 90


def until(url: str, condition: str) -> None:
    """Polls on one connection. Waiting in the server would hold a snapshot, for which the sink writes a new table twice."""
    deadline = time.monotonic() + WAIT_S_MAX
    with psycopg.connect(url, autocommit=True) as connection:
        while connection.execute(condition).fetchone() != (True,):
            assert time.monotonic() < deadline, condition
            time.sleep(0.02)


def fill(url: str, rows: int) -> None:
    psql(url, TABLE, f"INSERT INTO t SELECT i, i % 1000, now(), md5(i::text) FROM generate_series(1, {rows}) i", "VACUUM ANALYZE")


def peak_mb(process: int) -> int:
    """Returns the greatest resident size so far. It includes the pages of the binary that were read."""
    return int(re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{process}/status").read_text())[0]) // 1024


def await_row(copy: str, condition: str) -> None:
    until(copy, "SELECT EXISTS (SELECT FROM pg_tables WHERE tablename = 't')")
    until(copy, f"SELECT EXISTS (SELECT FROM t WHERE {condition})")


def sink(url: str, binaries: list[Path]) -> None:
    copy = url.rsplit("/", 1)[0] + "/copy"
    fill(url, COPIED_ROWS)
    psql(url, "CREATE DATABASE copy")

    # Each round has a new cluster, which would otherwise compile the SQL runtime during the copy.
    os.environ["MILLRACE_TASKMANAGER_SANDBOX_COMPILE_PREPARE_RUNTIMES"] = "false"
    seconds: dict[Path | None, list[float]] = {binary: [] for binary in [*binaries, None]}
    for binary in list(seconds) * ROUNDS:
        psql(copy, "SET client_min_messages = warning", "DROP SCHEMA public CASCADE", "CREATE SCHEMA public", "CHECKPOINT")
        with cluster(binary or binaries[0]) as (address, _):
            began = time.monotonic()
            if binary:
                run(binary, "mirror", "create", "bench", "-m", address, "--from", url, "--to", copy)
            else:
                psql(copy, TABLE)
                run("sh", "-c", 'psql "$0" -c "COPY t TO STDOUT" | psql "$1" -c "COPY t FROM STDIN"', url, copy)
            await_row(copy, f"id = {COPIED_ROWS}")
            seconds[binary].append(time.monotonic() - began)
        until(url, "SELECT count(*) = 0 FROM pg_replication_slots WHERE active")
        psql(url, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")
    for binary, times in seconds.items():
        print(f"{binary or 'COPY'}: {COPIED_ROWS / median(times):,.0f} rows a second")


def memory(url: str, binary: Path, rows: int) -> None:
    psql(url, f"CREATE DATABASE source_{rows}", f"CREATE DATABASE copy_{rows}")
    server_url = url.rsplit("/", 1)[0]
    source = f"{server_url}/source_{rows}"
    copy = f"{server_url}/copy_{rows}"
    fill(source, rows)

    with cluster(binary) as (address, process):
        run(binary, "mirror", "create", f"rows_{rows}", "-m", address, "--from", source, "--to", copy)
        await_row(copy, f"id = {rows}")
        snapshot_mb = peak_mb(process)

        psql(source, f"UPDATE t SET n = -1; INSERT INTO t VALUES ({rows + 1})")
        await_row(copy, f"id = {rows + 1}")
        print(f"{rows:,} rows: {snapshot_mb} MB for the snapshot, {peak_mb(process)} MB with the transaction")


def lag(url: str, folder: Path, binary: Path, rows: int) -> None:
    fill(url, rows)
    (folder / "update.sql").write_text(f"\\set id random(1, {rows})\nUPDATE t SET n = n + 1, at = now() WHERE id = :id;\n")
    with server("s3") as s3:
        key, secret, endpoint = s3["access_key"], s3["secret_key"], s3["endpoint"]
        os.environ.update(MILLRACE_SECRET_ID=key, MILLRACE_SECRET_KEY=secret, AWS_EC2_METADATA_DISABLED="true")
        access = {"endpoint_url": endpoint, "aws_access_key_id": key, "aws_secret_access_key": secret}
        boto3.client("s3tables", region_name="us-east-1", **access).create_table_bucket(name="lake")
        files = {"s3.endpoint": endpoint, "s3.region": "us-east-1", "s3.access-key-id": key, "s3.secret-access-key": secret}
        catalog = load_catalog(
            "lake", type="rest", uri=s3["catalog"], warehouse="s3://lake", credential=f"{key}:{secret}", **files
        )
        options = [f"catalog.client-id={key}", "catalog.client-secret=${secret:key}", f"commit-interval={COMMIT_INTERVAL_S}s"]
        options += [f"s3.endpoint={endpoint}", "s3.access-key=${secret:id}", "s3.secret-key=${secret:key}"]
        mirror = [
            "mirror",
            "create",
            "bench",
            f"--from={url}",
            f"--to=iceberg+{s3['catalog']}?warehouse=s3://lake",
            *(f"--sink={it}" for it in options),
        ]

        def newest() -> tuple[int, float]:
            """Returns the number of rows, and the time of the last update among them."""
            if not catalog.table_exists("postgres.t"):
                return 0, 0
            table = catalog.load_table("postgres.t")
            if not (snapshot := table.current_snapshot()):
                return 0, 0
            entries = next(it for it in snapshot.manifests(table.io) if not it.content).fetch_manifest_entry(table.io)
            micros = max(int.from_bytes(entry.data_file.upper_bounds[3], "little") for entry in entries)
            return int(snapshot.summary["total-records"]) - int(snapshot.summary["total-position-deletes"]), micros / 1e6

        with cluster(binary, f"--http-origin={endpoint}", f"--http-origin={s3['catalog']}") as (address, process):
            began = time.monotonic()
            run(binary, *mirror, "-m", address)
            while newest()[0] < rows:
                assert time.monotonic() < began + WAIT_S_MAX
                time.sleep(1)
            print(f"{rows:,} rows are copied after {time.monotonic() - began:.0f} s", flush=True)
            pgbench = ["pgbench", "-n", "-c4", f"-R{UPDATES_PER_S}", f"-T{LOAD_S}", "-f", str(folder / "update.sql"), url]
            with subprocess.Popen(pgbench, stdout=subprocess.PIPE, text=True) as load:
                started, ages = time.time(), []
                while load.poll() is None:
                    count, updated = newest()
                    assert count == rows, count
                    ages.append(time.time() - max(updated, started))
                    time.sleep(0.5)
                print(*re.findall(r"tps = \d+", load.communicate()[0]))
            print(f"at most {max(ages):.1f} s behind, with a commit every {COMMIT_INTERVAL_S} s, in {peak_mb(process)} MB")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("part", choices=["sink", "memory", "lag"])
    parser.add_argument("binaries", type=Path, nargs="+")
    parser.add_argument("--rows", type=int, default=10_000_000, help="of the part lag")
    given = parser.parse_args()
    with server("postgres") as postgres, tempfile.TemporaryDirectory() as folder:
        url = f"postgres://test@127.0.0.1:{postgres['port']}/postgres"
        if given.part == "sink":
            sink(url, given.binaries)
        elif given.part == "memory":
            for rows in MEMORY_ROWS:
                memory(url, given.binaries[0], rows)
        else:
            lag(url, Path(folder), given.binaries[0], given.rows)


if __name__ == "__main__":
    main()
