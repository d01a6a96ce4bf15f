"""Tables of PostgreSQL, whose own queries give the expected rows."""

import json
import random
import zipfile
from pathlib import Path

import pytest
from clients import BINARY, Postgres, Sql, table
from services import run, until
from test_mirror import database, psql


def test_values_survive_a_copy(sql: Sql, postgres: Postgres) -> None:
    postgres.run(r"""
        CREATE TABLE typed (a int8, b numeric(38, 9), c float8, d real, e text, f bytea, g date, h time(3), i timestamp,
                            j timestamptz, k int[], l jsonb, "M m" bool);
        CREATE TABLE typed_copy (LIKE typed);
        INSERT INTO typed DEFAULT VALUES;
        INSERT INTO typed VALUES (-9223372036854775808, 12345678901234567890123456789.000000001, 'NaN', 1.1e-20, E'"é\\\t',
            '\x00ff', '0001-01-01', '23:59:59.999', '1969-12-31 23:59:59.999999', now(), '{1,NULL}', '{"a": [1]}', true);
    """)
    columns = "a BIGINT, b DECIMAL(38, 9), c DOUBLE, d FLOAT, e STRING, f BYTES, g DATE, h TIME(3), i TIMESTAMP, "
    columns += "j TIMESTAMP_LTZ, k ARRAY<INT>, l STRING, `M m` BOOLEAN"
    sql.run(
        table("t", columns, postgres.jdbc("typed"))
        + table("o", columns, postgres.jdbc("typed_copy"))
        + "INSERT INTO o SELECT * FROM t"
    )
    assert postgres.run("TABLE typed_copy") == postgres.run("TABLE typed")
    with pytest.raises(RuntimeError, match='no column "A"'):
        sql.rows(table("t", "A BIGINT", postgres.jdbc("typed")) + "SELECT * FROM t")
    columns = "op_ts TIMESTAMP_LTZ(3) METADATA, table_name STRING METADATA, a BIGINT"
    snapshot = table("t", columns, postgres.cdc("typed") + "scan.startup.mode=snapshot")
    assert sql.rows(snapshot + "SELECT * FROM t WHERE a IS NULL") == [["1970-01-01 00:00:00.000Z", "typed", None]]


@pytest.mark.parametrize(("mode", "identity"), [("all", "FULL"), ("upsert", "DEFAULT")])
def test_results_follow_random_changes(sql: Sql, postgres: Postgres, mode: str, identity: str) -> None:
    name = f"items_{mode}"
    postgres.run(f"""
        CREATE TABLE {name} (id int PRIMARY KEY, shelf int, n int, note text);
        ALTER TABLE {name} REPLICA IDENTITY {identity}, ALTER note SET STORAGE EXTERNAL;
        INSERT INTO {name} SELECT i, i % 20, i, repeat('x', 5000) FROM generate_series(0, 49) i;
        CREATE TABLE {name}_sums (shelf int PRIMARY KEY, n int, top int);
    """)
    query = f"SELECT shelf, SUM(n), MAX(id) FROM {name} GROUP BY shelf"
    sql.start(
        table(
            name, "id INT PRIMARY KEY NOT ENFORCED, shelf INT, n INT, note STRING", postgres.cdc(name) + f"changelog-mode={mode}"
        )
        + table("o", "shelf INT PRIMARY KEY NOT ENFORCED, n INT, top INT", postgres.jdbc(f"{name}_sums"))
        + f"INSERT INTO o {query}"
    )
    changes = [
        "INSERT INTO {t} VALUES ({a}, {b} % 20, {b}) ON CONFLICT DO NOTHING;",
        "UPDATE {t} SET shelf = {b} % 20, n = n + 1 WHERE id = {a};",
        "UPDATE {t} SET id = {b} WHERE id = {a} AND {b} NOT IN (SELECT id FROM {t});",
        "DELETE FROM {t} WHERE id = {a};",
    ]
    dice = random.Random(1)
    for count in (0, 200, 200):
        postgres.run(
            "".join(dice.choice(changes).format(t=name, a=dice.randrange(70), b=dice.randrange(70)) for _ in range(count))
        )
        until(lambda: postgres.run(f"TABLE {name}_sums"), postgres.run(query))
    postgres.run(f"TRUNCATE {name}")
    until(lambda: f"`{name}` cannot be read: the table was truncated" in sql.failures())


def test_incomplete_changes_are_refused(sql: Sql, postgres: Postgres) -> None:
    postgres.run("""
        CREATE TABLE notes (id int PRIMARY KEY, note text);
        ALTER TABLE notes ALTER note SET STORAGE EXTERNAL;
        CREATE TABLE notes_copy (LIKE notes INCLUDING ALL);
        INSERT INTO notes VALUES (1, repeat('x', 5000));
    """)
    columns = "id INT PRIMARY KEY NOT ENFORCED, note STRING"
    copy = table("o", columns, postgres.jdbc("notes_copy")) + "INSERT INTO o SELECT * FROM t"
    with pytest.raises(RuntimeError, match="REPLICA IDENTITY FULL"):
        sql.start(table("t", columns, postgres.cdc("notes")) + copy)
    sql.start(table("t", columns, postgres.cdc("notes") + "changelog-mode=upsert") + copy)
    until(lambda: postgres.run("SELECT length(note) FROM notes_copy"), ["5000"])
    postgres.run("UPDATE notes SET id = id")
    until(lambda: "has not sent this large value" in sql.failures())


def test_lookup(sql: Sql, postgres: Postgres) -> None:
    postgres.run("CREATE TABLE tags (tag text, id int); INSERT INTO tags VALUES ('a', 1), ('b', 1), ('c', 2), ('d', NULL)")
    (sql.folder / "ids.csv").write_text(f"1\n3\nN\n{2**32 + 2}\n")
    rows = sql.rows(
        table("ids", "id BIGINT, seen AS PROCTIME()", "connector=filesystem path=ids.csv format=csv csv.null-literal=N")
        + table("tags", "tag STRING, id INT", postgres.jdbc("tags") + "lookup.cache.ttl=1min")
        + "SELECT i.id, tag FROM ids i LEFT JOIN tags FOR SYSTEM_TIME AS OF i.seen t ON i.id = t.id"
    )
    assert rows == [[1, "a"], [1, "b"], [3, None], [2**32 + 2, None], [None, None]]


def test_a_scan_includes_inheriting_tables(sql: Sql, postgres: Postgres) -> None:
    postgres.run("CREATE TABLE elder (id int PRIMARY KEY); CREATE TABLE heir (extra text) INHERITS (elder)")
    postgres.run("INSERT INTO elder VALUES (1); INSERT INTO heir VALUES (1), (2)")
    assert sql.rows(table("t", "id INT", postgres.jdbc("elder")) + "SELECT * FROM t") == [[1], [1], [2]]


def test_a_new_generation_and_a_removal_warn_about_the_slots_that_they_leave(sql: Sql, postgres: Postgres) -> None:
    url = database(postgres, "left_behind")
    psql(url, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
    manifest = f"""
        application = {{ name = "changes", version = "1" }}
        [graph]
        name = "changes"
        nodes.from.native-source = {{ connector = "postgres", options = {{ url = "{url}", tables = ["t"] }} }}
        nodes.to.native-sink = {{ connector = "stream", options = {{ name = "left_behind" }} }}
        edges = [{{ from = "from", to = "to", partitioning = "forward", format = "json" }}]"""
    with zipfile.ZipFile(sql.folder / "changes.mrb", "w") as bundle:
        bundle.writestr("millrace.toml", manifest)

    def warnings_of(*arguments: str | Path) -> str:
        return " ".join(json.loads(run(BINARY, *arguments, "-m", sql.address, "--json"))["warnings"])

    def slots() -> set[str]:
        return set(psql(url, "SELECT slot_name FROM pg_replication_slots WHERE database = current_database()"))

    deploy: list[str | Path] = ["deploy", "left-behind", sql.folder / "changes.mrb"]
    warnings_of(*deploy)
    until(lambda: '"id":1' in sql.rest("streams/left_behind"))
    (first,) = slots()
    assert "replication slot" not in warnings_of(*deploy, "-D", "execution.checkpointing.interval=2s")

    assert f'"{first}"' in warnings_of(*deploy, "--generation=2")
    until(lambda: sql.rest("streams/left_behind").count('"id":1') == 2)
    (second,) = slots() - {first}
    assert f'"{second}"' in warnings_of("deployments", "remove", "left-behind")

    for slot in first, second:
        psql(url, f"SELECT pg_drop_replication_slot('{slot}')")


def test_declaring_a_primary_key_gets_a_deployment_past_a_duplicate(sql: Sql, postgres: Postgres) -> None:
    postgres.run("CREATE TABLE amounts (id int PRIMARY KEY, amount int)")

    def deploy(columns: str) -> None:
        source = table("t", "id INT, amount INT", "connector=stream stream=amounts")
        script = source + table("o", columns, postgres.jdbc("amounts")) + "INSERT INTO o SELECT * FROM t"
        (sql.folder / "amounts.sql").write_text(script)
        run(BINARY, "deploy", "amounts", sql.folder / "amounts.sql", "-m", sql.address)

    sql.rest("streams/amounts", b'{"id": 1, "amount": 5}')
    deploy("id INT, amount INT")
    until(lambda: postgres.run("TABLE amounts"), ["1|5"])
    sql.rest("streams/amounts", b'{"id": 1, "amount": 7}\n{"id": 2, "amount": 9}')
    until(lambda: "declare a PRIMARY KEY" in sql.failures())

    deploy("id INT PRIMARY KEY NOT ENFORCED, amount INT")
    until(lambda: postgres.run("TABLE amounts"), ["1|7", "2|9"])
    run(BINARY, "deployments", "remove", "amounts", "-m", sql.address)
