"""A new snapshot of a table must not swallow the tombstones that a compacted topic needs."""

import json

from clients import Kafka, Postgres, Sql
from services import until
from test_mirror import Mirror, database, psql


def test_deletes_before_a_new_snapshot_get_tombstones(sql: Sql, postgres: Postgres, kafka: Kafka) -> None:
    shop = database(postgres, "recopied")
    psql(shop, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 4)")
    mirror = Mirror(sql, "recopied")

    def ids_after_compaction() -> list[int]:
        latest = {(record.partition(), record.key()): record.value() for record in kafka.read("recopied.public.t")}
        return sorted(json.loads(key)["id"] for (_, key), value in latest.items() if value is not None and key != b"{}")

    mirror.create(shop, f"kafka://{kafka.address}")
    until(ids_after_compaction, [1, 2, 3, 4])

    mirror.run("pause")
    psql(shop, "UPDATE t SET id = 10 WHERE id = 1; DELETE FROM t WHERE id IN (2, 3); INSERT INTO t VALUES (3)")
    psql(shop, "ALTER TABLE t ADD tier int DEFAULT 7")
    mirror.run("resume")
    until(ids_after_compaction, [3, 4, 10])

    mirror.run("pause")
    psql(shop, "DELETE FROM t WHERE id = 4")
    mirror.run("resync", "*")
    until(ids_after_compaction, [3, 10])
    mirror.run("remove")
