"""`millrace mirror` into Kafka, read with librdkafka."""

import json
from dataclasses import dataclass
from typing import Any

import clients
from clients import Kafka, Postgres, Sql
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic
from services import WAIT_S_MAX, until
from test_mirror import Mirror, database, psql

# Both `name`, which is part of the key, and `body` are stored out of line (TOAST).
TABLE = """
    CREATE TABLE {name} (id int, name text, body text, PRIMARY KEY (id, name)) {layout};
    ALTER TABLE {name} ALTER name SET STORAGE EXTERNAL, ALTER body SET STORAGE EXTERNAL;
    {setup};
    INSERT INTO {name} SELECT generate_series(1, 3), repeat('n', 2500), repeat('b', 9000);
"""
PARTITIONS = "CREATE TABLE low PARTITION OF parted FOR VALUES IN (1, 11, 2); CREATE TABLE high PARTITION OF parted DEFAULT"
CASES = [
    ("plain", "", ""),
    ("whole", "", "ALTER TABLE whole REPLICA IDENTITY FULL"),
    ("parted", "PARTITION BY LIST (id)", PARTITIONS),
]


@dataclass
class KafkaMirror(Mirror):
    """Mirrors the database with its name into the topics that begin with that name."""

    kafka: Kafka

    def start(self, source: str, *flags: str) -> None:
        self.create(source, f"kafka://{self.kafka.address}", *flags)

    def tables(self) -> dict[str, Any]:
        return {table["name"].removeprefix("public."): table for table in self.status()["tables"]}

    def paused(self) -> set[str]:
        return {name for name, table in self.tables().items() if table["state"] == "paused"}

    def detail(self, table: str) -> str:
        return str(self.tables().get(table, {}).get("detail", ""))

    def failures(self) -> list[Any]:
        (job,) = self.sql.jobs()
        return list(json.loads(self.sql.rest(f"jobs/{job}/exceptions"))["exceptionHistory"]["entries"])

    def topic(self, table: str) -> str:
        return f"{self.name}.public.{table}"

    def create_topics(self, tables: list[str], settings: dict[str, str]) -> None:
        admin = AdminClient({"bootstrap.servers": self.kafka.address})
        topics = [NewTopic(self.topic(table), clients.PARTITIONS, config=settings) for table in tables]
        for created in admin.create_topics(topics).values():
            created.result(WAIT_S_MAX)

    def recreate_topic(self, table: str, partitions: int) -> None:
        admin = AdminClient({"bootstrap.servers": self.kafka.address})
        topic = self.topic(table)
        admin.delete_topics([topic])[topic].result(WAIT_S_MAX)
        admin.create_topics([NewTopic(topic, partitions)])[topic].result(WAIT_S_MAX)

    def ids(self, table: str) -> list[int]:
        """Replays inserts and truncates as the manual says. A repeated insert shows twice."""
        rows: dict[int, list[int]] = {}
        for record in self.kafka.read(self.topic(table)):
            event = json.loads(record.value() or "{}")
            if event.get("op") == "t":
                rows[record.partition()] = []
            elif event.get("op") in ("r", "c"):
                rows.setdefault(record.partition(), []).append(event["after"]["id"])
        return sorted(key for keys in rows.values() for key in keys)


def create_tables(url: str, names: list[str]) -> None:
    for name in names:
        psql(url, f'CREATE TABLE "{name}" (id int PRIMARY KEY, v text); ALTER TABLE "{name}" ALTER v SET STORAGE EXTERNAL')


def test_problem_tables_pause_alone_until_they_are_resynced(sql: Sql, postgres: Postgres, kafka: Kafka) -> None:
    shop = database(postgres, "troubled")
    create_tables(shop, ["healthy", "large", "toasted", "warned", "reused", "Order Details", "Order_Details"])
    psql(shop, "CREATE TABLE keyless (id int); ALTER TABLE keyless REPLICA IDENTITY FULL")
    mirror = KafkaMirror(sql, "troubled", kafka)
    mirror.create_topics(["healthy", "toasted", "keyless"], {"cleanup.policy": "compact"})
    kafka.send(mirror.topic("reused"), {"key": '{"id":9}', "value": '{"op":"r","after":{"id":9}}'})
    mirror.start(shop, "-Dparallelism.default=2")
    until(lambda: "must not be compacted" in mirror.detail("keyless"))

    changes = """
        BEGIN;
        INSERT INTO healthy VALUES (1); INSERT INTO large VALUES (1, repeat('x', 1100000)); INSERT INTO healthy VALUES (2);
        INSERT INTO toasted VALUES (1, repeat('x', 9000)); UPDATE toasted SET id = id;
        INSERT INTO warned VALUES (1, repeat('x', 9000)); UPDATE warned SET id = id;
        INSERT INTO keyless VALUES (1); INSERT INTO "Order Details" VALUES (1); INSERT INTO "Order_Details" VALUES (2);
        COMMIT;
    """
    psql(shop, changes)
    until(lambda: [mirror.ids(table) for table in ["healthy", "Order_Details-292a789758de", "Order_Details"]], [[1, 2], [1], [2]])
    until(mirror.paused, {"large", "toasted", "keyless"})
    assert mirror.failures() == []

    # Neither a restart, even without the option, nor a TRUNCATE resumes a table or removes a warning.
    mirror.run("pause")
    psql(shop, "TRUNCATE large; INSERT INTO large VALUES (2); INSERT INTO healthy VALUES (3)")
    mirror.run("alter", "--sink=pause-tables=false", "--unset=parallelism.default")
    mirror.run("resume")
    until(lambda: mirror.ids("healthy"), [1, 2, 3])
    until(mirror.paused, {"large", "toasted", "keyless"})
    assert mirror.ids("large") == []
    advice = {"large": "max.message.bytes", "keyless": "Add a primary key", "reused": "mirror resync"}
    advice |= dict.fromkeys(["toasted", "warned"], "REPLICA IDENTITY FULL")
    until(lambda: [table for table, words in advice.items() if words not in mirror.detail(table)], [])

    psql(shop, "ALTER TABLE toasted REPLICA IDENTITY FULL; ALTER TABLE keyless ADD PRIMARY KEY (id)")
    mirror.run("resync", *advice)
    until(lambda: [mirror.ids(table) for table in ["large", "keyless", "reused", "healthy"]], [[2], [1], [], [1, 2, 3]])
    until(lambda: [name for name, table in mirror.tables().items() if table.get("detail")], ["Order Details"])
    mirror.run("remove")


def test_a_recreated_topic_pauses_its_table_until_it_is_resynced(sql: Sql, postgres: Postgres, kafka: Kafka) -> None:
    shop = database(postgres, "recreated")
    tables = ["healthy", "idle", "stopped"]
    create_tables(shop, tables)
    psql(shop, "".join(f"INSERT INTO {table} VALUES (1);" for table in tables))
    mirror = KafkaMirror(sql, "recreated", kafka)
    mirror.create_topics(tables, {})
    mirror.start(shop)
    until(lambda: [mirror.ids(table) for table in tables], [[1]] * len(tables))

    mirror.recreate_topic("idle", clients.PARTITIONS)
    until(mirror.paused, {"idle"})

    mirror.run("pause")
    mirror.recreate_topic("stopped", clients.PARTITIONS)
    psql(shop, "".join(f"INSERT INTO {table} VALUES (2);" for table in tables))
    mirror.run("resume")
    until(lambda: mirror.ids("healthy"), [1, 2])
    until(mirror.paused, {"idle", "stopped"})
    assert mirror.ids("stopped") == [] and "created again" in mirror.detail("stopped")

    mirror.run("resync", "idle", "stopped")
    until(lambda: [mirror.ids(table) for table in tables], [[1, 2]] * len(tables))
    until(mirror.paused, set())
    mirror.run("remove")


def test_a_key_change_sends_a_tombstone_also_with_toasted_values(sql: Sql, postgres: Postgres, kafka: Kafka) -> None:
    shop = database(postgres, "rekeyed")
    psql(shop, "".join(TABLE.format(name=name, layout=layout, setup=setup) for name, layout, setup in CASES))
    names = [name for name, _, _ in CASES]
    mirror = KafkaMirror(sql, "rekeyed", kafka)

    def ids_after_compaction(name: str) -> list[int]:
        latest = {(record.partition(), record.key()): record.value() for record in kafka.read(f"rekeyed.public.{name}")}
        return sorted(json.loads(key)["id"] for (_, key), value in latest.items() if value is not None)

    mirror.start(shop)
    until(lambda: [ids_after_compaction(name) for name in names], [[1, 2, 3]] * len(names))

    # The third row keeps its key, and must get no tombstone.
    for name in names:
        psql(shop, f"UPDATE {name} SET id = CASE id WHEN 3 THEN id ELSE id + 10 END")
    until(lambda: [ids_after_compaction(name) for name in names], [[3, 11, 12]] * len(names))
    assert any(b"__debezium_unavailable_value" in (record.value() or b"") for record in kafka.read("rekeyed.public.plain"))
    mirror.run("remove")


def test_a_key_stays_in_its_partition_when_the_topic_grows(sql: Sql, postgres: Postgres, kafka: Kafka) -> None:
    shop = database(postgres, "growing_topic")
    create_tables(shop, ["t"])
    psql(shop, "ALTER TABLE t ADD doubled int GENERATED ALWAYS AS (id * 2) STORED")
    psql(shop, "INSERT INTO t SELECT generate_series(0, 39)")
    mirror = KafkaMirror(sql, "growing_topic", kafka)
    topic = mirror.topic("t")
    mirror.create_topics(["t"], {})
    mirror.start(shop)
    until(lambda: mirror.ids("t"), list(range(40)))
    mirror.run("pause")

    admin = AdminClient({"bootstrap.servers": kafka.address})
    admin.create_partitions([NewPartitions(topic, clients.PARTITIONS + 2)])[topic].result(WAIT_S_MAX)
    until(lambda: len(admin.list_topics(timeout=WAIT_S_MAX).topics[topic].partitions), clients.PARTITIONS + 2)
    psql(shop, "DELETE FROM t")
    mirror.run("resume")

    def compacted_values() -> list[bytes | None]:
        return list({(record.partition(), record.key()): record.value() for record in kafka.read(topic)}.values())

    until(compacted_values, [None] * 40)
    until(lambda: "added partitions" in mirror.detail("t"))

    # The sink's warning does not hide the source's. Only PostgreSQL 18 and newer send the generated column.
    is_copied = "doubled" in json.loads(kafka.read(topic)[0].value())["after"]
    assert ("not copied: doubled" in mirror.detail("t")) != is_copied

    mirror.run("pause")
    assert "recreate its topics" in mirror.warnings("alter", "--overwrite")
    mirror.run("remove")
