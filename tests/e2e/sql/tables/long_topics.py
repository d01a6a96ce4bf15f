"""Mirrors into a Kafka broker that checks permissions and creates no topics, through a kill and an upgrade.

`just acceptance mirror` runs this. MILLRACE_TEST_RELEASED_BINARY is the previous release.
"""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from clients import PARTITIONS, Kafka, Postgres
from confluent_kafka.admin import AclBinding, AclBindingFilter, AdminClient
from mirrors import Cluster
from services import WAIT_S_MAX, run, server, until
from test_mirror import database, psql
from test_mirror_topics import KafkaMirror, create_tables

BROKER_SETTINGS = [
    "auto.create.topics.enable=false",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found=true",
]


@pytest.fixture(scope="module")
def strict() -> Iterator[Kafka]:
    with server("kafka", *BROKER_SETTINGS) as broker:
        yield Kafka(broker["address"])


def allow(admin: AdminClient, topic: str, operation: str, user: str = "User:*") -> None:
    """A topic's first rule also forbids everything else."""
    rule = ("TOPIC", topic, "LITERAL", user, "*", operation, "ALLOW")
    for created in admin.create_acls([AclBinding(*rule)]).values():
        created.result(WAIT_S_MAX)
    until(lambda: len(admin.describe_acls(AclBindingFilter(*rule)).result(WAIT_S_MAX)), 1)


@pytest.mark.parametrize("guarantee", ["exactly-once", "at-least-once"])
def test_unusable_topics_pause_only_their_tables(postgres: Postgres, strict: Kafka, tmp_path: Path, guarantee: str) -> None:
    name = guarantee.replace("-", "_")
    shop = database(postgres, name)
    troubled = ["missing", "hidden", "readonly", "deleted", "revoked", "large"]
    create_tables(shop, ["healthy", *troubled])
    admin = AdminClient({"bootstrap.servers": strict.address})

    def insert(tables: list[str], first: int, last: int) -> None:
        psql(shop, "".join(f"INSERT INTO {table} SELECT generate_series({first}, {last});" for table in tables))

    with Cluster(tmp_path, [], {}) as cluster:
        mirror = KafkaMirror(cluster.sql, name, strict)
        mirror.create_topics(["healthy", *troubled[1:]], {})
        allow(admin, mirror.topic("hidden"), "ALL", "User:other")
        allow(admin, mirror.topic("readonly"), "READ")
        mirror.start(shop, f"--sink=guarantee={guarantee}")
        insert(["deleted", "revoked", "large", "healthy"], 0, 0)
        until(lambda: mirror.ids("healthy"), [0])

        # The only record of a transaction is refused. A new snapshot then resumes the table in the same attempt.
        psql(shop, "UPDATE large SET v = repeat('x', 1100000)")
        until(mirror.paused, {"large"})
        psql(shop, "ALTER TABLE large ALTER v TYPE varchar(2000000) USING NULL")
        until(mirror.paused, set())
        insert(["large"], -1, -1)
        until(lambda: mirror.ids("large"), [-1, 0])

        allow(admin, mirror.topic("revoked"), "READ")
        admin.delete_topics([mirror.topic("deleted")])[mirror.topic("deleted")].result(WAIT_S_MAX)
        until(lambda: mirror.topic("deleted") not in admin.list_topics(timeout=WAIT_S_MAX).topics)
        psql(shop, "UPDATE large SET v = repeat('x', 1100000)")
        insert([*troubled, "healthy"], 1, 2000)
        until(mirror.paused, set(troubled))
        until(lambda: mirror.ids("healthy"), list(range(2001)))
        assert mirror.failures() == []
        assert all("create the topic" in mirror.detail(table) for table in ["missing", "deleted"])
        assert all("Write" in mirror.detail(table) for table in ["hidden", "readonly", "revoked"])

        checkpoints = cluster.get("/checkpoints")["counts"]["completed"]
        until(lambda: cluster.get("/checkpoints")["counts"]["completed"] >= checkpoints + 2)
        mirror.create_topics(["missing", "deleted"], {})
        for table in ["hidden", "readonly", "revoked"]:
            # The mirror needs no permission to read the topic's configuration.
            allow(admin, mirror.topic(table), "READ")
            allow(admin, mirror.topic(table), "WRITE")
        psql(shop, "UPDATE large SET v = NULL")

        cluster.restart()
        mirror.sql = cluster.sql
        insert([*troubled, "healthy"], 2001, 2001)
        until(lambda: mirror.ids("healthy"), list(range(2002)))
        until(mirror.paused, set(troubled))
        assert all(2001 not in mirror.ids(table) for table in troubled)

        mirror.run("resync", *troubled)
        expected = [sorted(map(int, psql(shop, f"SELECT id FROM {table}"))) for table in troubled]
        until(lambda: [mirror.ids(table) for table in troubled] == expected)
        until(mirror.paused, set())
        mirror.run("remove")


@pytest.mark.parametrize("guarantee", ["exactly-once", "at-least-once"])
def test_a_topic_that_returns_with_fewer_partitions_pauses_only_its_table(
    postgres: Postgres, strict: Kafka, tmp_path: Path, guarantee: str
) -> None:
    name = "shrunk_" + guarantee.replace("-", "_")
    shop = database(postgres, name)
    create_tables(shop, ["healthy", "shrunk"])
    psql(shop, "INSERT INTO shrunk VALUES (0)")

    with Cluster(tmp_path, [], {}) as cluster:
        mirror = KafkaMirror(cluster.sql, name, strict)
        mirror.create_topics(["healthy", "shrunk"], {})
        mirror.start(shop, f"--sink=guarantee={guarantee}")
        until(lambda: mirror.ids("shrunk"), [0])

        mirror.recreate_topic("shrunk", 1)
        psql(shop, "INSERT INTO shrunk SELECT generate_series(1, 40); INSERT INTO healthy VALUES (1)")
        until(mirror.paused, {"shrunk"})
        until(lambda: mirror.ids("healthy"), [1])
        assert mirror.failures() == []

        # A snapshot into an empty topic uses all of its partitions.
        mirror.recreate_topic("shrunk", PARTITIONS + 1)
        mirror.run("resync", "shrunk")
        until(lambda: mirror.ids("shrunk") != [])
        until(lambda: mirror.detail("shrunk"), "")
        mirror.run("remove")


def test_an_idle_mirror_reports_an_outage(postgres: Postgres, tmp_path: Path) -> None:
    shop = database(postgres, "outage")
    create_tables(shop, ["t"])
    psql(shop, "INSERT INTO t VALUES (1)")

    def unavailable_ms() -> int:
        gauges = {gauge["name"]: gauge["value"] for gauge in cluster.get("/accumulators")["user-task-accumulators"]}
        return int(gauges.get("targetUnavailableMs", 0))

    with Cluster(tmp_path, [], {}) as cluster:
        with server("kafka") as broker:
            mirror = KafkaMirror(cluster.sql, "outage", Kafka(broker["address"]))
            mirror.create_topics(["t"], {})
            mirror.start(shop)
            until(lambda: mirror.ids("t"), [1])
            until(unavailable_ms, 0)

        until(lambda: unavailable_ms() > 0)
        assert mirror.failures() == []


def test_a_mirror_of_the_previous_release_resumes(postgres: Postgres, strict: Kafka, tmp_path: Path) -> None:
    shop = database(postgres, "released_topics")
    create_tables(shop, ["t"])
    psql(shop, "INSERT INTO t VALUES (1)")

    released = Path(os.environ["MILLRACE_TEST_RELEASED_BINARY"])
    with Cluster(tmp_path, [], {}, released) as cluster:
        mirror = KafkaMirror(cluster.sql, "released_topics", strict)
        mirror.create_topics(["t"], {})
        settings = ["--from", shop, "--to", f"kafka://{strict.address}", "-Dparallelism.default=2"]
        run(released, "mirror", "create", mirror.name, *settings, "-m", cluster.sql.address)
        until(lambda: mirror.ids("t"), [1])

        cluster.restart()
        mirror.sql = cluster.sql
        psql(shop, "INSERT INTO t VALUES (2)")
        until(lambda: mirror.ids("t"), [1, 2])

        mirror.run("pause")
        psql(shop, "INSERT INTO t VALUES (3)")
        mirror.run("resume")
        until(lambda: mirror.ids("t"), [1, 2, 3])
        assert len(strict.read(mirror.topic("t"))) == 3
        assert mirror.detail("t") == ""
        mirror.run("remove")
