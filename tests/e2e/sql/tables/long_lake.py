"""Iceberg tables that Millrace shares with Apache Spark. `just acceptance lake-spark` runs this.

The database's own rows are the expected ones. The seed in a test's name decides all about it but the timing.
"""

import os
import random
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import pytest
from clients import Postgres, table
from mirrors import ACCOUNTS, SEED, TABLES, Cluster, difference, initialize, load
from services import ROOT, run, until
from test_mirror import KEYS, database, lake_flags, lines, psql

sys.path.append(str(ROOT / "tests/oracles/lake"))
import servers

WAREHOUSE = f"s3://{servers.WAREHOUSE}"
COMPACTION_TRIES_MAX = 6
# What Spark says if the sink has meanwhile deleted a row of a rewritten file, or dropped a manifest without live files.
CONFLICTS = ["found new position delete for replaced data file", "could not be found in the latest snapshot"]
# Each procedure's arguments, and the count in its result that shows that it has done something.
PROCEDURES = {
    "rewrite_position_delete_files": (", options => map('rewrite-all', 'true')", "rewritten_delete_files_count"),
    "rewrite_data_files": (", options => map('rewrite-all', 'true')", "rewritten_data_files_count"),
    "rewrite_manifests": ("", "rewritten_manifests_count"),
    "expire_snapshots": (", older_than => TIMESTAMP '2200-01-01 00:00:00', retain_last => 1", "deleted_data_files_count"),
}


@pytest.fixture(scope="module")
def spark(s3: dict[str, str], tmp_path_factory: pytest.TempPathFactory) -> Iterator[Any]:
    """Creates the warehouse, and yields a session that has it as the catalog `lake`."""
    servers.connect(s3["endpoint"], s3["catalog"], s3["access_key"], s3["secret_key"])
    packages = run(ROOT / "tests/oracles/spark/install").strip()
    sys.path.append(packages)
    os.environ.update(SPARK_HOME=f"{packages}/pyspark", SPARK_LOCAL_IP="127.0.0.1", SPARK_LOCAL_HOSTNAME="localhost")
    from pyspark.sql import SparkSession

    folder = tmp_path_factory.mktemp("spark")
    catalog = {
        "type": "rest",
        "uri": s3["catalog"],
        "warehouse": WAREHOUSE,
        "credential": f"{s3['access_key']}:{s3['secret_key']}",
        "oauth2-server-uri": f"{s3['catalog']}/v1/oauth/tokens",
        "cache-enabled": "false",
        "rest-metrics-reporting-enabled": "false",
        "io-impl": "org.apache.iceberg.aws.s3.S3FileIO",
        "client.region": "us-east-1",
        "s3.endpoint": s3["endpoint"],
        "s3.path-style-access": "true",
        "s3.access-key-id": s3["access_key"],
        "s3.secret-access-key": s3["secret_key"],
    }
    options = {
        "spark.driver.memory": "1g",
        "spark.driver.extraJavaOptions": "-XX:+UseSerialGC -XX:TieredStopAtLevel=1",
        "spark.local.dir": str(folder),
        "spark.ui.enabled": "false",
        "spark.ui.showConsoleProgress": "false",
        "spark.sql.warehouse.dir": str(folder / "warehouse"),
        "spark.sql.shuffle.partitions": "1",
        "spark.sql.session.timeZone": "UTC",
        "spark.sql.extensions": "org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions",
        "spark.sql.catalog.lake": "org.apache.iceberg.spark.SparkCatalog",
        **{f"spark.sql.catalog.lake.{name}": it for name, it in catalog.items()},
    }
    session = SparkSession.builder.master("local[1]").config(map=options).getOrCreate()
    yield session
    session.stop()


@pytest.fixture
def process(tmp_path: Path, s3: dict[str, str], monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    # `verify` needs the secrets too.
    monkeypatch.setenv("MILLRACE_SECRET_LAKE_ID", s3["access_key"])
    monkeypatch.setenv("MILLRACE_SECRET_LAKE", s3["secret_key"])
    flags = [f"--http-origin={s3['endpoint']}", f"--http-origin={s3['catalog']}", "-Djobmanager.scheduler=adaptive"]
    with Cluster(tmp_path, flags, {}) as cluster:
        yield cluster


def printed(rows: Iterable[Iterable[object]]) -> list[str]:
    return ["|".join("" if it is None else str(it) for it in row) for row in rows]


def check_readers(spark: Any, name: str, columns: list[str], expected: list[str]) -> None:
    """Waits until PyIceberg reads the expected rows. Then the other two have to read them at once."""
    until(lambda: difference(lines(servers.catalog(), name, *columns), expected), {})
    query = f"SELECT {', '.join(columns)} FROM lake.{name}"
    assert difference(printed(servers.duck().sql(query).fetchall()), expected) == {}, f"DuckDB, {name}"
    assert difference(printed(spark.sql(query).collect()), expected) == {}, f"Spark, {name}"


def call(spark: Any, procedure: str, name: str) -> int | None:
    """Returns the number of files that a procedure has replaced or deleted, or None if it conflicts with a commit."""
    from py4j.protocol import Py4JJavaError

    arguments, count = PROCEDURES[procedure]
    try:
        files = int(spark.sql(f"CALL lake.system.{procedure}(table => '{name}'{arguments})").first()[count])
    except Py4JJavaError as error:
        if not any(conflict in str(error) for conflict in CONFLICTS):
            raise
        files = None
    print(f"{procedure} of {name}: {'conflict' if files is None else files}")
    return files


class Mirror:
    """A mirror of pgbench's tables into a namespace that has the name of their database."""

    def __init__(self, cluster: Cluster, postgres: Postgres, s3: dict[str, str], name: str) -> None:
        self.cluster, self.name, self.url = cluster, name, database(postgres, name)
        initialize(self.url)
        self.s3 = s3

    def run(self, action: str, *flags: str) -> str:
        return self.cluster.command("mirror", action, self.name, *flags)

    def create(self, commit_interval: str) -> None:
        target = f"iceberg+{self.s3['catalog']}?warehouse={WAREHOUSE}"
        self.run("create", "--from", self.url, "--to", target, *lake_flags(self.s3, commit_interval), "-Dparallelism.default=1")

    def column(self, name: str, column: str) -> list[Any]:
        catalog, name = servers.catalog(), f"{self.name}.{name}"
        if not catalog.table_exists(name):
            return []
        return list(catalog.load_table(name).scan(selected_fields=[column]).to_arrow()[column].to_pylist())

    def catch_up(self) -> None:
        """Waits for as many transactions as the database has now. Then each account has to be there once."""
        wanted = int(psql(self.url, "SELECT count(*) FROM pgbench_history")[0])
        until(lambda: len(self.column("pgbench_history", "aid")) >= wanted)
        until(lambda: bool(self.column("pgbench_accounts", "aid")))
        accounts = self.column("pgbench_accounts", "aid")
        assert (len(accounts), len(set(accounts))) == (ACCOUNTS, ACCOUNTS)

    def kill(self, times: int, rng: random.Random) -> None:
        """A kill that follows another one may hit the recovery."""
        for _ in range(times):
            self.cluster.kill_within(3, rng)
        self.catch_up()

    def await_commit(self, name: str) -> None:
        copy = servers.catalog().load_table(f"{self.name}.{name}")
        before = copy.metadata.current_snapshot_id
        until(lambda: copy.refresh().metadata.current_snapshot_id != before)

    def check(self, spark: Any) -> None:
        for name in TABLES:
            columns = psql(self.url, f"SELECT attname FROM pg_attribute WHERE attrelid = '{name}'::regclass AND attnum > 0")
            assert sorted(servers.catalog().load_table(f"{self.name}.{name}").schema().column_names) == columns
            # Python prints six digits of a second, or none.
            time = "replace(to_char(mtime, 'YYYY-MM-DD HH24:MI:SS.US'), '.000000', '')"
            expected = psql(self.url, f"SELECT {', '.join(time if it == 'mtime' else it for it in columns)} FROM {name}")
            check_readers(spark, f"{self.name}.{name}", columns, expected)
        assert self.run("verify").count("equal") == len(TABLES)


@pytest.mark.parametrize("seed", [SEED])
def test_pgbench_is_mirrored_through_kills_rescales_and_compactions(
    seed: int, process: Cluster, postgres: Postgres, s3: dict[str, str], spark: Any
) -> None:
    rng, mirror = random.Random(seed), Mirror(process, postgres, s3, f"bench_{seed}")
    with load(mirror.url, seed):
        mirror.create("2s")
        for times in [1, 2, 1]:
            mirror.kill(times, rng)
        process.rescale(3)
        mirror.catch_up()
        psql(mirror.url, "ALTER TABLE pgbench_accounts ADD mark int; UPDATE pgbench_accounts SET mark = aid WHERE aid % 97 = 0")
        mirror.kill(1, rng)
        assert process.parallelisms() == {3}
        process.rescale(2)
        mirror.catch_up()

        # Commits are so frequent that Spark may lose against them. That must not harm the table or the job.
        failures = process.failures()
        for procedure in PROCEDURES:
            call(spark, procedure, f"{mirror.name}.pgbench_accounts")
        mirror.catch_up()
        assert process.failures() == failures

        # The manual's advice for a busy table: a longer interval, so that a compaction fits between two commits.
        process.command("cancel", "--keep-checkpoints", process.job())
        mirror.run("alter", "--sink=commit-interval=15s")
        mirror.run("resume")
        until(process.parallelisms, {1})
        # Without a key, these rows have to be found by their values, before and after a compaction has moved them.
        psql(mirror.url, "UPDATE pgbench_history SET filler = 'before' WHERE tid = 3")
        mirror.catch_up()
        for name in TABLES:
            for procedure in PROCEDURES:
                for _ in range(COMPACTION_TRIES_MAX):
                    if call(spark, procedure, f"{mirror.name}.{name}"):
                        break
                    mirror.await_commit(name)
                else:
                    pytest.fail(f"{procedure} has done nothing to {name}")
        psql(mirror.url, "UPDATE pgbench_history SET filler = 'after' WHERE tid IN (3, 4)")
        assert process.failures() == []
        mirror.kill(2, rng)
    psql(mirror.url, "DELETE FROM pgbench_history WHERE tid = 4; DELETE FROM pgbench_accounts WHERE aid % 89 = 0")
    mirror.check(spark)
    mirror.run("remove")


@pytest.mark.parametrize("seed", [SEED])
@pytest.mark.parametrize("granularity", ["file", "partition"])
def test_the_sink_upserts_into_a_table_of_spark(
    granularity: str, seed: int, process: Cluster, postgres: Postgres, s3: dict[str, str], spark: Any
) -> None:
    """Spark and the sink change rows in turns. With `partition`, one of Spark's delete files names several data files."""
    rng, short = random.Random(seed), f"stock_{granularity}_{seed}"
    name, columns = f"made.{short}", ["id", "region", "amount", "note"]
    properties = {f"write.{it}.mode": "merge-on-read" for it in ["delete", "update", "merge"]}
    properties |= {"format-version": "2", "write.delete.granularity": granularity}
    spark.sql("CREATE NAMESPACE IF NOT EXISTS lake.made")
    spark.sql(f"""
        CREATE TABLE lake.{name} (id BIGINT NOT NULL, region STRING, amount INT, note STRING) USING iceberg
        TBLPROPERTIES ({", ".join(f"'{key}' = '{it}'" for key, it in properties.items())})
    """)
    # The catalog of SeaweedFS refuses Spark's request for a table with these partitions.
    for field in ["region", "bucket(2, id)"]:
        spark.sql(f"ALTER TABLE lake.{name} ADD PARTITION FIELD {field}")
    # A table of PostgreSQL gets the changes of both writers. The sink's go there from `feed`, and through the job to Iceberg.
    shape = "(id bigint PRIMARY KEY, region text, amount int, note text)"
    postgres.run(
        f"CREATE TABLE {short} {shape}; CREATE TABLE {short}_feed {shape}; ALTER TABLE {short}_feed REPLICA IDENTITY FULL"
    )

    def values(ids: Iterable[int], note: str) -> str:
        regions = ["'north'", "'south'", "'a/b é'", "NULL"]
        return ", ".join(f"({it}, {rng.choice(regions)}, {rng.randrange(1000)}, '{note}')" for it in ids)

    def by_spark(*statements: str) -> None:
        for statement in statements:
            spark.sql(statement.format(f"lake.{name}"))
            postgres.run(statement.format(short))

    def by_sink(note: str) -> None:
        """Inserts, replaces and deletes rows, also some that Spark has deleted. Most replaced ones go to another partition."""
        upsert = "INSERT INTO {} VALUES {} ON CONFLICT (id) DO UPDATE SET (region, amount, note) = "
        upsert += "(excluded.region, excluded.amount, excluded.note);"
        rows, gone = values(rng.sample(range(4_000), 600), note), rng.sample(range(4_000), 150)
        # The feed can delete only what it has.
        changes = "".join(upsert.format("{0}", it) for it in [rows, values(gone, "gone")])
        changes += f"DELETE FROM {{0}} WHERE id IN ({', '.join(map(str, gone))});"
        postgres.run(f"BEGIN; {changes.format(short)} {changes.format(f'{short}_feed')} COMMIT")

    def check() -> None:
        check_readers(spark, name, columns, postgres.run(f"TABLE {short}"))

    by_spark(*(f"INSERT INTO {{}} VALUES {values(range(first, 3_000, 3), 'first')}" for first in range(3)))
    by_spark("DELETE FROM {} WHERE id % 7 = 0", "UPDATE {} SET amount = -amount WHERE id % 11 = 0")
    assert int(servers.catalog().load_table(name).current_snapshot().summary["total-position-deletes"]) > 0
    check()

    options = f"connector=iceberg uri={s3['catalog']} warehouse={WAREHOUSE} credential={s3['access_key']}:${{secret:lake}} "
    options += f"catalog-database=made catalog-table={short} write.upsert.enabled=true sink.commit-interval=0s "
    options += f"s3.endpoint={s3['endpoint']} {' '.join(KEYS)}"
    declared = "id BIGINT PRIMARY KEY NOT ENFORCED, region STRING, amount INT, note STRING"
    process.sql.start(
        table("feed", declared, postgres.cdc(f"{short}_feed") + f"slot.name={short}")
        + table("stock", declared, options)
        + "INSERT INTO stock SELECT * FROM feed"
    )
    # Changes before the source's snapshot would not reach the sink as deletes.
    postgres.run("".join(f"INSERT INTO {it} VALUES (-1, 'north', 0, 'ready');" for it in [short, f"{short}_feed"]))
    check()
    for turn in range(4):
        by_sink(f"turn {turn}")
        if turn % 2:
            process.kill_within(1, rng)
        check()
        by_spark(f"DELETE FROM {{}} WHERE id % 13 = {turn}", f"UPDATE {{}} SET region = 'west' WHERE id % 17 = {turn}")
        if turn == 1:
            for procedure in PROCEDURES:
                assert call(spark, procedure, name)
        if turn == 2:
            spark.sql(f"ALTER TABLE lake.{name} ADD PARTITION FIELD truncate(500, amount)")
    by_sink("last")
    check()
    # Spark skips files by their partitions and bounds, so these have to be right too.
    for condition in ["region = 'a/b é'", "region IS NULL", "id IN (5, 6, 3500, 3501)", "amount >= 500", "note = 'last'"]:
        found = printed(spark.sql(f"SELECT * FROM lake.{name} WHERE {condition}").collect())
        assert difference(found, postgres.run(f"SELECT * FROM {short} WHERE {condition}")) == {}, condition
