"""Changes of named mirrors: while the leader is killed, for every kind of target, and across clusters."""

import json
import os
import random
from pathlib import Path
from typing import Any

import pytest
import test_mirror
from clients import BINARY, Kafka, Postgres, Sql
from mirrors import SEED, Cluster
from pyiceberg.catalog import Catalog
from services import run, until
from test_mirror import Mirror, database, lake_flags, lake_url, lines, psql
from test_mirror_named import SLOTS, TABLES

lake = test_mirror.lake

ROUNDS = int(os.environ.get("MILLRACE_ROUNDS", "5"))
# Most changes end within this time.
KILL_WITHIN_S = 2.5


def test_every_accepted_change_is_completed(postgres: Postgres, tmp_path: Path) -> None:
    shop, copy = database(postgres, "killed"), database(postgres, "killed_copy")
    psql(shop, TABLES)
    rng = random.Random(SEED)
    rows = "SELECT id, mail FROM t"

    def change(method: str, path: str, body: object = None) -> tuple[int, Any]:
        psql(shop, "INSERT INTO t SELECT max(id) + 1, 'm', 's' FROM t")
        code, answer = Mirror(cluster.sql, "killed").request(method, f"{path}wait=false", body)
        assert code == 202, answer
        cluster.kill_within(KILL_WITHIN_S, rng)

        mirror = Mirror(cluster.sql, "killed")
        until(lambda: mirror.request("GET")[1].get("status") not in ["changing", "restarting"])
        return mirror.request("GET")

    def check_runs(method: str, path: str, body: object = None) -> None:
        _, mirror = change(method, path, body)
        assert (mirror["status"], mirror["error"]) == ("running", None)
        assert cluster.sql.jobs() == [mirror["jobId"]]
        until(lambda: psql(copy, rows), psql(shop, rows))

    with Cluster(tmp_path, [], {}) as cluster:
        for _ in range(ROUNDS):
            check_runs("POST", "?overwrite=true&", {"from": shop, "to": copy})
            check_runs("PATCH", "?", {"excludeColumns": ["t.secret"]})
            check_runs("POST", "/resync?", {"tables": ["t"]})
            until(lambda: psql(copy, "SELECT count(secret) FROM t"), ["0"])

            assert change("POST", "/stop?")[1]["status"] == "stopped"
            assert cluster.sql.jobs() == []
            check_runs("POST", "/resume?")

            assert change("DELETE", "?")[0] == 404
            assert psql(shop, SLOTS) + cluster.sql.jobs() == []


def test_the_subcommands_work_for_iceberg_and_kafka(
    sql: Sql, postgres: Postgres, kafka: Kafka, s3: dict[str, str], lake: Catalog
) -> None:
    shop = database(postgres, "targets")
    psql(shop, TABLES)
    iceberg = ["--to", lake_url(s3), *lake_flags(s3, "1s")]
    in_lake, in_topics = Mirror(sql, "in_lake"), Mirror(sql, "in_topics")
    in_lake.run("create", "--from", shop, "--table=t", *iceberg)
    in_topics.run("create", "--from", shop, "--table=t", f"--to=kafka://{kafka.address}")

    for mirror in in_lake, in_topics:
        mirror.run("alter", "--exclude-column=t.secret")
        mirror.run("pause")
    psql(shop, "INSERT INTO t VALUES (2, 'n', 'hidden')")
    in_lake.run("resync", "t")
    in_topics.run("resume")

    until(lambda: lines(lake, "targets.t", "id", "mail", "secret"), ["1|m|", "2|n|"])
    until(lambda: any(record.key() == b'{"id":2}' for record in kafka.read("targets.public.t")))
    assert not any(b"hidden" in (record.value() or b"") for record in kafka.read("targets.public.t"))

    for mirror in in_lake, in_topics:
        mirror.run("remove")
    assert psql(shop, SLOTS) == []

    # The removal has released the table, so another mirror may replace its rows.
    successor = Mirror(sql, "successor")
    successor.run("create", "--from", shop, "--table=t", "--overwrite", *iceberg)
    until(lambda: lines(lake, "targets.t", "id", "secret"), ["1|s", "2|hidden"])
    successor.run("remove")


def test_a_mirror_moves_to_another_cluster_without_a_snapshot(postgres: Postgres, sql: Sql, tmp_path: Path) -> None:
    shop, copy = database(postgres, "emigrant"), database(postgres, "emigrant_copy")
    psql(shop, TABLES)
    settings = ["--from", shop, "--to", copy]
    old = Mirror(sql, "emigrant")
    old.run("create", *settings)
    until(lambda: psql(copy, "SELECT id FROM t"), ["1"])
    row_version = psql(copy, "SELECT xmin FROM t")
    savepoint = Path(json.loads(old.run("pause", "--json"))["savepoint"]).name
    archive = str(tmp_path / "state.zip")
    run(BINARY, "savepoints", "download", savepoint, archive, "-m", sql.address)
    psql(shop, "INSERT INTO t VALUES (2)")

    with Cluster(tmp_path, [], {}) as cluster:
        new = Mirror(cluster.sql, "emigrant")
        with pytest.raises(RuntimeError, match="belongs to a stopped mirror"):
            new.run("create", *settings)
        uploaded = json.loads(cluster.command("savepoints", "upload", archive, "--json"))
        new.run("create", *settings, "--start-from", uploaded["id"])
        old.run("remove", "--forget")

        until(lambda: psql(copy, "SELECT id FROM t"), ["1", "2"])
        assert psql(copy, "SELECT xmin FROM t WHERE id = 1") == row_version
        new.run("remove")
    assert psql(shop, SLOTS) == []
