"""The inputs of materialized tables: every kind of source, random lifecycles, and an upgrade from the last release."""

import contextlib
import json
import os
import random
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

import duckdb
import pyarrow
import pytest
from clients import Kafka, Postgres, Sql, standalone, table
from confluent_kafka import OFFSET_END, TopicPartition
from confluent_kafka.admin import AdminClient
from services import IS_LONG, ROOT, SEED, run, server, until
from stored import RefusalError, Tenant
from test_inputs import CONSENT, KEYED, create_in_database, expire, model, reaches, slots_and_publications, warnings

SOURCES = ["posted", "topic", "captured"]
QUERIES = [
    "SELECT id % 3 AS k, SUM(n) AS n FROM {} GROUP BY id % 3",
    "SELECT id % 3 AS k, SUM(n) + 1 AS n FROM {} GROUP BY id % 3",
    "SELECT id AS k, n FROM {} WHERE n > 3",
    "SELECT a.n AS k, COUNT(*) AS n FROM {} a JOIN captured b ON a.n = b.n GROUP BY a.n",
]


def group_options(kafka: Kafka, topic: str) -> str:
    return kafka.options(topic).replace("latest-offset", "unbounded") + f"format=json properties.group.id={topic}"


def test_tables_do_not_move_the_group_that_they_start_from(sql: Sql, kafka: Kafka) -> None:
    user = Tenant(sql.address)
    user.run(table("grouped", "n INT", group_options(kafka, "grouped")))
    for name, function, value in [("group_a", "SUM", 5), ("group_b", "SUM", 10), ("group_a", "COUNT", 3)]:
        kafka.send("grouped", {"value": '{"n": 5}'})
        assert warnings(user, model(name, f"SELECT {function}(n) AS n FROM grouped")) == ""
        reaches(user, name, value)


def test_input_that_expires_before_the_first_start_is_reported(sql: Sql) -> None:
    user = Tenant(sql.address)
    user.post("unread", [{"n": 1}])
    total = model("late", "SELECT SUM(n) AS n FROM unread")
    user.run(table("unread", "n INT", "connector=stream stream=unread") + total + "ALTER MATERIALIZED TABLE late SUSPEND")
    expire(user, "unread")
    user.run("ALTER MATERIALIZED TABLE late RESUME")
    until(lambda: "expired" in str(user.table("late")["missing-input"]))

    # A rebuild catches up although there is no record to read.
    user.run(CONSENT + total.replace("SUM", "MAX"))
    until(lambda: user.table("late")["change"], None)


def test_each_table_has_an_mqtt_session_until_it_is_dropped(sql: Sql) -> None:
    user = Tenant(sql.address)
    with server("mosquitto") as address:
        client = ["-h", "127.0.0.1", "-p", str(address["port"]), "-q", "1", "-t"]
        user.run(table("sensor", "n INT", f"connector=mqtt url=mqtt://127.0.0.1:{address['port']} topic=in client-id=one"))
        run("mosquitto_pub", *client, "in", "-r", "-m", '{"n": 1}')
        for name in ("mqtt_a", "mqtt_b"):
            user.run(model(name, "SELECT SUM(n) AS n FROM sensor"))
            reaches(user, name, 1)

        run("mosquitto_pub", *client, "in", "-m", '{"n": 2}')
        for name in ("mqtt_a", "mqtt_b"):
            reaches(user, name, 3)
        user.run(CONSENT + model("mqtt_a", "SELECT MIN(n) AS n FROM sensor"))
        reaches(user, "mqtt_a", 1)

        def subscriptions() -> int:
            return int(run("mosquitto_sub", *client, "$SYS/broker/subscriptions/count", "-C", "1"))

        until(subscriptions, 2)
        user.run("DROP MATERIALIZED TABLE mqtt_a; DROP MATERIALIZED TABLE mqtt_b")
        until(subscriptions, 0)


def test_tables_without_a_snapshot_start_at_the_users_slot_and_leave_it(sql: Sql, postgres: Postgres) -> None:
    user = Tenant(sql.address)
    create_in_database(postgres, "given")
    postgres.run("CREATE PUBLICATION given FOR TABLE given; SELECT pg_create_logical_replication_slot('given', 'pgoutput');")
    postgres.run("INSERT INTO given VALUES (1, 4)")
    options = "slot.name=given debezium.publication.name=given scan.startup.mode=committed-offset"
    user.run(table("given", KEYED, postgres.cdc("given") + options))

    for _ in range(2):
        assert "does not advance" in warnings(user, model("taken", "SELECT SUM(n) AS n FROM given"))
        reaches(user, "taken", 4)
        user.run("DROP MATERIALIZED TABLE taken")
    until(lambda: slots_and_publications(postgres, "given"), ["given", "given"])


@pytest.mark.parametrize("watching", ["", "source.monitor-interval=100ms"])
def test_a_rebuild_from_changed_files_gives_a_warning(sql: Sql, watching: str) -> None:
    user = Tenant(sql.address)
    for number in (2, 3):
        (sql.folder / f"{number}.csv").write_text(f"{number}\n")
    total = model("filed", "SELECT SUM(n) AS n FROM lines")
    user.run(table("lines", "n INT", f"connector=filesystem path={sql.folder} format=csv {watching}") + total)
    reaches(user, "filed", 5)
    assert warnings(user, total.lower()) == ""

    assert ("files" in warnings(user, total.replace("SUM", "MAX"))) == bool(watching)
    reaches(user, "filed", 3)
    (sql.folder / "3.csv").unlink()
    assert "files" in warnings(user, total)
    reaches(user, "filed", 2)
    user.run("DROP MATERIALIZED TABLE filed; DROP TABLE lines")


def test_the_tables_of_the_last_release_keep_their_positions_and_names(tmp_path: Path, postgres: Postgres) -> None:
    released = Path(os.environ.get("MILLRACE_TEST_RELEASED_BINARY") or run(ROOT / "tests/released/binary").strip())
    sources = {
        "posted": table("posted", "n INT", "connector=stream stream=old format=json"),
        "named": table("named", KEYED, postgres.cdc("old") + "slot.name=old"),
        "declared": table("declared", KEYED, postgres.cdc("old") + "slot.name=old"),
        "unnamed": table("unnamed", KEYED, postgres.cdc("old")),
    }
    models = {name: model(f"of_{name}", f"SELECT SUM(n) AS n FROM {name}") for name in sources}
    models["declared"] = models["declared"].replace("of_declared", "of_declared WITH ('input-names' = 'declared')")
    slots = partial(postgres.run, "SELECT slot_name FROM pg_replication_slots")

    def add_row(user: Tenant, count: int) -> None:
        user.post("old", [{"n": 1}])
        postgres.run(f"INSERT INTO old VALUES ({count}, 1)")
        for name in sources:
            reaches(user, f"of_{name}", count)

    create_in_database(postgres, "old")
    others = slots()
    with standalone(tmp_path, [], {}, binary=released) as address:
        user = Tenant(address)
        user.run("".join([*sources.values(), *models.values()]))
        add_row(user, 1)
        expire(user, "old")
        user.run("ALTER MATERIALIZED TABLE of_unnamed SUSPEND")
        until(lambda: user.table("of_unnamed")["job"]["status"], "FINISHED")
    before = slots()

    with standalone(tmp_path, ["-Dcluster.version.raise-delay=1s"], {}) as address:
        user = Tenant(address)
        user.run("ALTER MATERIALIZED TABLE of_unnamed RESUME")
        add_row(user, 2)
        assert warnings(user, "".join(sources.values()) + "".join(models.values()).lower()) == ""
        add_row(user, 3)
        assert slots() == before

        user.run(models["unnamed"].replace("SUM", "MAX"))
        reaches(user, "of_unnamed", 1)
        assert [info["job"]["error"] for info in user.call("tables")["tables"]] == [None] * len(sources)
        assert warnings(user, "DROP MATERIALIZED TABLE of_named; DROP MATERIALIZED TABLE of_unnamed") == ""
        assert '"old"' in warnings(user, "DROP MATERIALIZED TABLE of_declared")
        until(slots, sorted([*others, "old"]))


@dataclass
class Story:
    """Acts at random on three sources and their tables. `name` is that of the stream, topic, database table and slot."""

    rng: random.Random
    name: str
    kafka: Kafka
    postgres: Postgres
    user: Tenant = field(init=False)
    inputs: dict[str, dict[int, int]] = field(default_factory=lambda: {source: {} for source in SOURCES})
    queries: dict[str, str] = field(default_factory=dict)
    expired: set[str] = field(default_factory=set)

    def begin(self) -> None:
        create_in_database(self.postgres, self.name)
        self.write()
        self.user.run(
            table("posted", "id INT, n INT", f"connector=stream stream={self.name} format=json")
            + table("topic", "id INT, n INT", group_options(self.kafka, self.name))
            + table("captured", KEYED, self.postgres.cdc(self.name) + f"slot.name={self.name}")
        )

    def write(self) -> None:
        record = {"id": len(self.inputs["posted"]), "n": self.rng.randrange(9)}
        self.user.post(self.name, [record])
        self.kafka.send(self.name, {"value": json.dumps(record)})
        self.inputs["posted"][record["id"]] = self.inputs["topic"][record["id"]] = record["n"]

        deleted, written = self.rng.sample(range(12), 2)
        upsert = f"INSERT INTO {self.name} VALUES ({written}, {record['n']}) ON CONFLICT (id) DO UPDATE SET n = excluded.n"
        self.postgres.run(f"DELETE FROM {self.name} WHERE id = {deleted}; {upsert}")
        self.inputs["captured"].pop(deleted, None)
        self.inputs["captured"][written] = record["n"]

    def attempt(self, script: str, *excuses: str) -> bool:
        """Returns whether the script was accepted. A refusal needs one of the excuses, and must change nothing."""
        print(script)
        before = self.user.call("catalog")
        try:
            self.user.run(script)
        except RefusalError as error:
            refusal = str(error)
        else:
            return True
        print(refusal)
        assert any(excuse in refusal for excuse in ("quota", *excuses))
        assert self.user.call("catalog") == before
        return False

    def define(self) -> None:
        name = f"t{self.rng.randrange(4)}"
        query = self.rng.choice(QUERIES).format(self.rng.choice(SOURCES))
        if self.attempt(self.rng.choice(["", CONSENT]) + model(name, query), "suspended", "expired"):
            self.queries[name] = query

    def alter(self) -> None:
        if not self.queries:
            return
        name = self.rng.choice(sorted(self.queries))
        verb = self.rng.choice(["SUSPEND", "RESUME", "DROP", "reformat"])
        if verb == "DROP":
            assert self.attempt(f"DROP MATERIALIZED TABLE {name}")
            del self.queries[name]
        elif verb == "reformat":
            excuses = ["suspended", "expired"] if self.reports_loss(name) else []
            self.attempt(model(name, self.queries[name].lower()), *excuses)
        else:
            self.attempt(f"ALTER MATERIALIZED TABLE {name} {verb}")

    def expire(self) -> None:
        source = self.rng.choice(["posted", "topic"])
        print("expiring", source)
        self.expired.add(source)
        if source == "posted":
            expire(self.user, self.name)
            return
        admin = AdminClient({"bootstrap.servers": self.kafka.address})
        for deletion in admin.delete_records([TopicPartition(self.name, 0, OFFSET_END)]).values():
            deletion.result()

    def limit_jobs(self, jobs: int | None) -> None:
        self.user.call("tenants/default/quotas", {"jobs": jobs}, "PATCH")

    def reports_loss(self, name: str) -> bool:
        info = json.dumps(self.user.table(name))
        reads_expired = any(source in self.queries[name] for source in self.expired)
        return reads_expired and any(word in info for word in ("expired", "are gone"))

    def mismatch(self, name: str) -> object:
        """Returns None if the table equals DuckDB's result on all its input, or says why it does not."""
        if self.reports_loss(name):
            return None
        info = self.user.table(name)
        if info["change"] or info["job"]["checkpoint"] is None:
            return info

        with duckdb.connect() as database:
            for source, rows in self.inputs.items():
                database.register(source, pyarrow.table({"id": list(rows), "n": list(rows.values())}))
            expected = sorted(database.sql(self.queries[name]).fetchall())
        found = sorted((row["k"], row["n"]) for row in self.user.rows(name))
        return None if found == expected else (found, expected, info)

    def check(self) -> None:
        self.limit_jobs(None)
        for name in self.queries:
            if self.user.table(name)["suspended"]:
                self.user.run(f"ALTER MATERIALIZED TABLE {name} RESUME")
        self.write()
        for name in self.queries:
            until(partial(self.mismatch, name), None)


@pytest.mark.parametrize("seed", range(SEED, SEED + (6 if IS_LONG else 1)))
def test_tables_equal_duckdb_or_say_why_not(tmp_path: Path, kafka: Kafka, postgres: Postgres, seed: int) -> None:
    rng = random.Random(seed)
    story = Story(rng, f"story{seed}", kafka, postgres)
    with contextlib.ExitStack() as cluster:

        def restart() -> None:
            print("restarting")
            cluster.close()
            story.user = Tenant(cluster.enter_context(standalone(tmp_path, [], {})))

        restart()
        story.begin()
        for _ in range(4):
            story.limit_jobs(rng.randint(3, 5))
            for act in rng.choices([story.define, story.alter, story.expire, restart], [6, 6, 1, 1], k=8):
                act()
                story.write()
            story.check()

        drops = "".join(f"DROP MATERIALIZED TABLE {name};" for name in story.queries)
        story.user.run(drops + "DROP TABLE captured")
        restart()
        until(lambda: slots_and_publications(postgres, story.name), [])
