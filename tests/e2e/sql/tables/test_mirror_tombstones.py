"""A new snapshot of a table must not swallow the tombstones that a compacted topic needs."""

import json

from clients import BINARY, Kafka, Postgres, Sql
from services import run, until
from test_mirror import database, psql


def test_deletes_before_a_new_snapshot_get_tombstones(sql: Sql, postgres: Postgres, kafka: Kafka) -> None:
    shop = database(postgres, "recopied")
    psql(shop, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 4)")
    mirror = [str(BINARY), "mirror", "-m", sql.address, "--from", shop, "--to", f"kafka://{kafka.address}"]

    def ids_after_compaction() -> list[int]:
        latest = {(record.partition(), record.key()): record.value() for record in kafka.read("recopied.public.t")}
        return sorted(json.loads(key)["id"] for (_, key), value in latest.items() if value is not None and key != b"{}")

    run(*mirror, "-d")
    until(ids_after_compaction, [1, 2, 3, 4])

    run(*mirror, "--stop")
    psql(shop, "UPDATE t SET id = 10 WHERE id = 1; DELETE FROM t WHERE id IN (2, 3); INSERT INTO t VALUES (3)")
    psql(shop, "ALTER TABLE t ADD tier int DEFAULT 7")
    run(*mirror, "-d")
    until(ids_after_compaction, [3, 4, 10])

    run(*mirror, "--stop")
    psql(shop, "DELETE FROM t WHERE id = 4")
    run(*mirror, "-d", "--resync", "*")
    until(ids_after_compaction, [3, 10])
    run(*mirror, "--remove")
