"""Stored types against declared ones, and what a query leaves unread."""

import io
import json
import random
import sys
from datetime import UTC, datetime
from typing import Any

import duckdb
import fastavro
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from clients import Kafka, Postgres, Sql, table
from services import ROOT, Site

sys.path.append(str(ROOT / "tests/oracles/lake"))
import matrix


def files(path: str, form: str) -> str:
    return f"connector=filesystem path={path} format={form} "


def test_each_type_of_debezium_is_read_right_or_refused(sql: Sql) -> None:
    cases = matrix.debezium_cases()
    names = [f"c{at}" for at in range(len(matrix.DECLARED))]
    with (sql.folder / "in").open("w") as file:
        for number, (*_, stored, value) in enumerate(cases):
            row = {"field": "after", "type": "struct", "fields": [stored | {"field": name} for name in names]}
            payload = {"op": "c", "after": {"id": number} | dict.fromkeys(names, value)}
            print(json.dumps({"schema": {"type": "struct", "fields": [row]}, "payload": payload}), file=file)
    columns = "id INT, " + ", ".join(map(" ".join, zip(names, matrix.DECLARED)))
    # A value that is refused becomes null.
    tables = table("t", columns, files("in", "debezium-json") + "debezium-json.ignore-parse-errors=true")
    sql.run(tables + table("o", columns, files("out", "debezium-json")) + "INSERT INTO o SELECT * FROM t")
    lines = [line for part in sql.folder.glob("out/part*") for line in part.read_text().splitlines()]
    rows = [json.loads(line, parse_float=str)["after"] for line in lines]
    cells = [
        (row["id"], declared, None if row[name] in (None, [None], {"a": None}) else json.dumps(row[name]))
        for row in rows
        for name, declared in zip(names, matrix.DECLARED)
    ]
    matrix.check("debezium", cells)


def test_avro_times_keep_their_unit_in_a_topic(sql: Sql, kafka: Kafka, site: str) -> None:
    def schema(unit: str) -> dict[str, Any]:
        return {"type": "record", "name": "r", "fields": [{"name": "at", "type": {"type": "long", "logicalType": unit}}]}

    moment = {"at": datetime(2026, 3, 14, 10, 0, 5, tzinfo=UTC)}
    Site.documents["/schemas/ids/70"] = {"schema": json.dumps(schema("timestamp-millis"))}
    Site.documents["/subjects/micros-value/versions/latest"] = {"id": 71, "schema": json.dumps(schema("timestamp-micros"))}
    fastavro.schemaless_writer(value := io.BytesIO(), schema("timestamp-millis"), moment)
    kafka.send("millis", {"value": b"\0\0\0\0\x46" + value.getvalue()})
    form = f"format=avro-confluent avro-confluent.url={site}"
    tables = table("t", "`at` TIMESTAMP(6)", kafka.options("millis") + form)
    sql.run(tables + table("o", "`at` TIMESTAMP(3)", kafka.options("micros") + form) + "INSERT INTO o SELECT * FROM t")
    [record] = kafka.read("micros")
    assert fastavro.schemaless_reader(io.BytesIO(record.value()[5:]), schema("timestamp-micros")) == moment


def test_older_files_lack_a_column_and_a_wrong_type_is_refused(sql: Sql) -> None:
    (sql.folder / "in").mkdir()
    pq.write_table(pa.table({"id": pa.array([1], pa.int8()), "day": [1.5]}), sql.folder / "in/old")
    pq.write_table(pa.table({"city": [b"Oslo"], "id": [2], "day": [2.5]}), sql.folder / "in/new")
    declared = table("t", "id BIGINT, city STRING, `day` DATE", files("in", "parquet"))
    assert sql.rows(declared + "SELECT id, city FROM t") == [[1, None], [2, "Oslo"]]
    first_unfit = table("t", "`day` DATE, id INT, e AS TO_TIMESTAMP_LTZ(id, 0), WATERMARK FOR e AS e", files("in", "parquet"))
    for condition in ["TRUE", "e IS NOT NULL"]:
        assert sql.rows(first_unfit + f"SELECT COUNT(*) FROM t WHERE {condition}") == [[2]]
    with pytest.raises(RuntimeError, match=r"day.*DOUBLE cannot become.*DATE"):
        sql.rows(declared + "SELECT * FROM t")


@pytest.mark.parametrize("syntax", ["", "csv.header=true csv.quote-character=| csv.allow-comments=true"])
def test_null_partitions_of_flink_and_hive(sql: Sql, syntax: str) -> None:
    for number, name in enumerate(["de", "__DEFAULT_PARTITION__", "__HIVE_DEFAULT_PARTITION__"]):
        (sql.folder / f"in/country={name}").mkdir(parents=True)
        (sql.folder / f"in/country={name}/part").write_text(f"# a note\nid\n|{number}|\n" if syntax else f"{number}\n")
    declared = table("t", "country STRING, id INT", files("in", "csv") + syntax, "country")
    assert sql.rows(declared + "SELECT id, country FROM t") == [[0, "de"], [1, None], [2, None]]


def test_a_filter_leaves_out_partitions_and_row_groups(sql: Sql) -> None:
    for part in "ab":
        (sql.folder / f"in/p={part}").mkdir(parents=True)
    # Neither the second row group nor the second partition can be read as declared.
    pq.write_table(pa.table({"id": [1, 2], "n": [1, 2**40]}), sql.folder / "in/p=a/0", row_group_size=1)
    (sql.folder / "in/p=b/0").write_text("damaged")
    declared = table("t", "id INT, n INT, p STRING", files("in", "parquet"), "p")
    assert sql.rows(declared + "SELECT n FROM t WHERE p = 'a' AND id < 2") == [[1]]
    with pytest.raises(RuntimeError, match="1099511627776"):
        sql.rows(declared + "SELECT n FROM t WHERE p = 'a'")


def test_random_filters_give_the_rows_of_duckdb(sql: Sql) -> None:
    dice = random.Random(1)
    values = {
        "n": [str(it) for it in range(-3, 4)],
        "d": ["-1.50", "0.00", "2.25"],
        "s": ["''", "'a'", "'ab'", "'é'"],
        "t": ["TIMESTAMP '1969-12-31 23:59:59.999'", "TIMESTAMP '2026-01-31 08:00:00'"],
        "p": ["1", "2", "10"],
    }
    columns = "id INT, n BIGINT, d DECIMAL(5, 2), s STRING, t TIMESTAMP(3), p INT"
    database = duckdb.connect()
    database.execute(f"CREATE TABLE t ({columns})")
    for number in range(60):
        database.execute(f"INSERT INTO t VALUES ({number}, {', '.join(dice.choice([*it, 'NULL']) for it in values.values())})")
    rows = database.table("t").to_arrow_table()
    pq.write_to_dataset(rows, sql.folder / "in", ["p"], max_rows_per_group=2)

    def condition(depth: int) -> str:
        name = dice.choice(list(values))
        a, b = dice.choices(values[name], k=2)
        operator = dice.choice(["=", "<>", "<", "<=", ">", ">="])
        if depth:
            return f"{dice.choice(['', '', 'NOT'])} ({condition(depth - 1)} {dice.choice(['AND', 'AND', 'OR'])} {condition(0)})"
        return dice.choice([f"{name} {operator} {a}", f"{a} {operator} {name}", f"{name} IN ({a}, {b})", f"{name} IS NULL"])

    # Each table has its own source, which two of the queries share.
    tables = "".join(table(f"t{at}", columns, files("in", "parquet"), "p") for at in range(15))
    queries = [f"SELECT {at}, id FROM {{}} WHERE {condition(at % 3)}" for at in range(20)]
    expected = [list(row) for query in queries for row in database.execute(query.format("t")).fetchall()]
    union = " UNION ALL ".join(query.format(f"t{at % 15}") for at, query in enumerate(queries))
    assert sql.rows(tables + union) == sorted(expected, key=str)


def test_infinity_survives_a_copy_and_a_misfit_names_its_column(sql: Sql, postgres: Postgres) -> None:
    postgres.run("""
        CREATE TABLE spans (id int8, ends timestamp, day date); CREATE TABLE spans_copy (LIKE spans);
        INSERT INTO spans VALUES (1, 'infinity', '-infinity'), (5000000000, '2026-01-31', '0044-03-15 BC');
    """)
    columns = "id BIGINT, ends TIMESTAMP(6), `day` DATE"
    tables = table("t", columns, postgres.jdbc("spans")) + table("o", columns, postgres.jdbc("spans_copy"))
    assert sql.rows(tables + "SELECT id FROM t WHERE ends > TIMESTAMP '9000-01-01 00:00:00'") == [[1]]
    sql.run(tables + "INSERT INTO o SELECT * FROM t")
    assert postgres.run("TABLE spans_copy") == postgres.run("TABLE spans")
    found = "SELECT o.id FROM (SELECT *, PROCTIME() AS p FROM t) t JOIN o FOR SYSTEM_TIME AS OF t.p ON t.`day` = o.`day`"
    assert sql.rows(tables + found) == [[1], [5000000000]]
    with pytest.raises(RuntimeError, match=r"`id`.*5000000000"):
        sql.rows(table("t", "id INT", postgres.jdbc("spans")) + "SELECT * FROM t")


def test_money_has_the_digits_of_its_locale(sql: Sql, postgres: Postgres) -> None:
    postgres.run("ALTER DATABASE shop SET lc_monetary = 'ja_JP.UTF-8'; CREATE TABLE prices (price money)")
    try:
        declared = table("t", "price DECIMAL(10, 2)", postgres.jdbc("prices"))
        sql.run(declared + "INSERT INTO t VALUES (-1500)")
        assert postgres.run("SELECT price::numeric FROM prices") == ["-1500"]
        assert sql.rows(declared + "SELECT CAST(price AS INT) FROM t") == [[-1500]]
    finally:
        postgres.run("ALTER DATABASE shop RESET lc_monetary")


def test_a_time_keeps_its_declared_digits_or_is_refused(sql: Sql) -> None:
    columns = {"fine": pa.array([1], pa.time64("us")), "m": pa.array([[("a", 1), ("a", 2)]], pa.map_(pa.string(), pa.int8()))}
    pq.write_table(pa.table(columns), sql.folder / "parquet")
    (sql.folder / "csv").write_text("00:00:00.000001\n")
    for form in ["parquet", "csv"]:
        with pytest.raises(RuntimeError, match="only milliseconds"):
            sql.rows(table("t", "fine TIME(6)", files(form, form)) + "SELECT * FROM t")
    # Of a key that is stored twice, the last one counts.
    declared = table("t", "fine TIME(3), m MAP<STRING, INT>", files("parquet", "parquet"))
    assert sql.rows(declared + "SELECT fine, m['a'] FROM t") == [["00:00:00.000", 2]]


def test_a_row_that_is_skipped_leaves_the_others_of_its_chunk(sql: Sql) -> None:
    (sql.folder / "in").write_text("1,a,2026-01-31 08:00:00\n2,-,2026-01-31 08:00:00\n3,a,9999-12-31 08:00:00\n4,a,-\n")
    tables = table("t", "id INT, k STRING, t TIMESTAMP(9)", files("in", "csv") + "csv.null-literal=-")
    tables += table("o", "id INT, m MAP<STRING, INT>, t TIMESTAMP(9)", files("out", "parquet"))
    sql.run(tables + "INSERT INTO o SELECT id, MAP[k, id], t FROM t", "-D", "execution.failed-records=skip")
    assert sorted(pq.read_table(sql.folder / "out")["id"].to_pylist()) == [1, 4]
