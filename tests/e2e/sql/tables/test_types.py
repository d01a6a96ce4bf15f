"""Stored types against declared ones, and what a query leaves unread."""

import io
import json
import random
import sys
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path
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


def test_a_time_is_truncated_to_milliseconds(sql: Sql) -> None:
    columns = {"fine": pa.array([1], pa.time64("us")), "m": pa.array([[("a", 1), ("a", 2)]], pa.map_(pa.string(), pa.int8()))}
    pq.write_table(pa.table(columns), sql.folder / "parquet")
    (sql.folder / "csv").write_text("00:00:00.000001\n")
    for form in ["parquet", "csv"]:
        assert sql.rows(table("t", "fine TIME(6)", files(form, form)) + "SELECT * FROM t") == [["00:00:00.000"]]
    (sql.folder / "json").write_text('{"r": {"a": "10:00:00.123456", "b": "10:00:00.123"}}\n')
    assert sql.rows(table("t", "r ROW<a TIME(3), b TIME(6)>", files("json", "json")) + "SELECT r.a = r.b FROM t") == [[True]]
    # Of a key that is stored twice, the last one counts.
    declared = table("t", "fine TIME(3), m MAP<STRING, INT>", files("parquet", "parquet"))
    assert sql.rows(declared + "SELECT fine, m['a'] FROM t") == [["00:00:00.000", 2]]


def test_a_row_that_is_skipped_leaves_the_others_of_its_chunk(sql: Sql) -> None:
    (sql.folder / "in").write_text("1,a,2026-01-31 08:00:00\n2,-,2026-01-31 08:00:00\n3,a,9999-12-31 08:00:00\n4,a,-\n")
    tables = table("t", "id INT, k STRING, t TIMESTAMP(9)", files("in", "csv") + "csv.null-literal=-")
    tables += table("o", "id INT, m MAP<STRING, INT>, t TIMESTAMP(9)", files("out", "parquet"))
    sql.run(tables + "INSERT INTO o SELECT id, MAP[k, id], t FROM t", "-D", "execution.failed-records=skip")
    assert sorted(pq.read_table(sql.folder / "out")["id"].to_pylist()) == [1, 4]


def test_a_result_has_all_digits_of_its_floats(sql: Sql) -> None:
    query = "SELECT CAST('0.30000000000000004' AS DOUBLE), CAST('1234567.5' AS FLOAT)"
    assert sql.rows(query) == [["0.30000000000000004", "1234567.5"]]
    assert sql.rows("SET 'table.display.rounded-floats' = 'true';" + query) == [["0.3", 1234570]]


@pytest.mark.parametrize(
    ("kind", "value"), [("INT", "-1"), ("ARRAY<INT>", "ARRAY[CAST(NULL AS INT)]"), ("ARRAY<STRING>", "ARRAY['']")]
)
def test_csv_writes_no_value_that_reads_as_another(sql: Sql, kind: str, value: str) -> None:
    with pytest.raises(RuntimeError, match="would be read back as"):
        sql.run(table("o", f"v {kind}", files("out", "csv") + "csv.null-literal=-1") + f"INSERT INTO o VALUES ({value})")


def test_an_element_that_is_no_row_leaves_the_others_of_its_array(sql: Sql) -> None:
    (sql.folder / "in").write_text('[{"id": 1}, 7, {"id": 2}]\n')
    assert sql.rows(table("t", "id INT", files("in", "json") + "json.ignore-parse-errors=true") + "SELECT * FROM t") == [[1], [2]]


def write_avro(path: Path, types: dict[str, Any], rows: list[dict[str, Any]]) -> None:
    with path.open("wb") as file:
        fastavro.writer(file, {"type": "record", "name": "r", "fields": [{"name": k, "type": v} for k, v in types.items()]}, rows)


@pytest.mark.parametrize("form", ["parquet", "avro"])
def test_a_name_that_could_mean_two_fields_is_refused(sql: Sql, form: str) -> None:
    pq.write_table(pa.table({"Id": [1], "ID": [2]}), sql.folder / "parquet")
    write_avro(sql.folder / "avro", {"Id": "long", "ID": "long"}, [{"Id": 1, "ID": 2}])
    assert sql.rows(table("t", "ID INT", files(form, form)) + "SELECT * FROM t") == [[2]]
    with pytest.raises(RuntimeError, match="another letter case"):
        sql.rows(table("t", "id INT", files(form, form)) + "SELECT * FROM t")


def test_a_union_is_a_row_with_a_field_for_each_branch(sql: Sql) -> None:
    union = ["null", "int", "string"]
    write_avro(sql.folder / "in", {"a": union, "b": union}, [{"a": it, "b": it} for it in [1, "x", None]])
    declared = table("t", "a ROW<`INT` INT, `STRING` STRING>, b ROW<member0 INT, member1 STRING>", files("in", "avro"))
    assert sql.rows(declared + "SELECT * FROM t") == [[None, None], [[1, None]] * 2, [[None, "x"]] * 2]
    # A field of one record has the name of the other.
    customer = {"type": "record", "name": "Customer", "fields": [{"name": "id", "type": "int"}]}
    sale = {"type": "record", "name": "Sale", "fields": [{"name": "id", "type": "int"}, {"name": "customer", "type": "Customer"}]}
    write_avro(sql.folder / "in", {"e": [customer, sale]}, [{"e": ("Sale", {"id": 1, "customer": {"id": 2}})}, {"e": {"id": 3}}])
    cases: list[tuple[str, list[Any]]] = [
        ("Sale ROW<id INT>, Customer ROW<id INT>", [[None, [3]], [[1], None]]),
        ("Customer ROW<id INT>", [[None], [[3]]]),
        ("id INT, customer ROW<id INT>", [[1, [2]], [3, None]]),
    ]
    for fields, expected in cases:
        assert sql.rows(table("t", f"e ROW<{fields}>", files("in", "avro")) + "SELECT * FROM t") == [[it] for it in expected]


def test_what_debezium_sends_in_place_of_a_value_is_no_value(sql: Sql) -> None:
    fields = [
        {"field": "ends", "type": "int64", "name": "io.debezium.time.NanoTimestamp"},
        {"field": "large", "type": "array", "items": {"type": "int32"}},
    ]
    after = {"ends": 2**63 - 1, "large": list(b"__debezium_unavailable_value")}
    schema = {"type": "struct", "fields": [{"field": "after", "type": "struct", "fields": fields}]}
    (sql.folder / "in").write_text(json.dumps({"schema": schema, "payload": {"op": "c", "after": after}}) + "\n")
    declared = table("t", "ends TIMESTAMP(6), `large` ARRAY<INT>", files("in", "debezium-json"))
    assert sql.rows(declared + "SELECT ends > TIMESTAMP '9999-01-01 00:00:00' FROM t") == [[True]]
    with pytest.raises(RuntimeError, match="large"):
        sql.rows(declared + "SELECT `large` FROM t")


def test_a_look_up_finds_the_times_that_a_scan_reads(sql: Sql, postgres: Postgres) -> None:
    postgres.run("""
        CREATE TABLE fine (id int, t timestamp, clock time);
        INSERT INTO fine VALUES (1, '2026-01-31 08:00:00.001999', '08:00:00.000001'), (2, '2026-01-31 08:00:00.002', '08:00');
    """)
    tables = "".join(table(name, "id INT, t TIMESTAMP(3), clock TIME(6)", postgres.jdbc("fine")) for name in "ab")
    found = "SELECT a.id, b.{} FROM (SELECT id, t, PROCTIME() AS p FROM a) a JOIN b FOR SYSTEM_TIME AS OF a.p ON a.t = b.t"
    assert sql.rows(tables + found.format("id")) == [[1, 1], [2, 2]]
    assert sql.rows(tables + found.format("clock")) == [[1, "08:00:00.000"], [2, "08:00:00.000"]]
    by_day = "SELECT id FROM (SELECT CURRENT_DATE AS t, PROCTIME() AS p FROM a) a JOIN c FOR SYSTEM_TIME AS OF a.p ON a.t = c.t"
    with pytest.raises(RuntimeError, match="cannot become"):
        sql.rows(tables + table("c", "id INT, t DATE", postgres.jdbc("fine")) + by_day)


def test_a_scan_gives_each_row_once_in_chunks_and_between_them(sql: Sql, postgres: Postgres) -> None:
    # One row is too long for a chunk, and one does not fit its type.
    postgres.run("""
        CREATE TABLE many AS SELECT n::int8 AS id, repeat('é', CASE n WHEN 9000 THEN 4200000 ELSE n % 9 END) AS note,
            nullif(n % 5, 0) / 4.0 AS part, CASE n WHEN 12345 THEN 2 ^ 40 ELSE 1 END::int8 AS one FROM generate_series(1, 20000) n
    """)
    declared = table("t", "id BIGINT, note STRING, part DECIMAL(9, 2), one INT", postgres.jdbc("many"))
    [sums] = sql.rows(declared + "SELECT COUNT(*), SUM(id), SUM(CHAR_LENGTH(note)), CAST(SUM(part) AS INT) FROM t")
    expected = postgres.run("SELECT count(*), sum(id), sum(length(note)), sum(part)::int FROM many")
    assert ["|".join(map(str, sums))] == expected
    copy = declared + table("o", "one INT", files("out", "parquet")) + "INSERT INTO o SELECT one FROM t"
    with pytest.raises(RuntimeError, match=r"`one`.*1099511627776"):
        sql.run(copy)
    sql.run(copy, "-D", "execution.failed-records=skip")
    assert pq.read_table(sql.folder / "out").num_rows == 19999


@pytest.mark.parametrize("form", ["parquet", "avro"])
def test_numbers_are_rounded_to_their_declared_types(sql: Sql, form: str) -> None:
    row = {"a": 0.1 + 0.2, "b": Decimal("-1.005"), "c": 2**53 + 1, "d": "2.345"}
    decimal = {"type": "bytes", "logicalType": "decimal", "precision": 4, "scale": 3}
    pq.write_table(pa.Table.from_pylist([row]), sql.folder / "parquet")
    write_avro(sql.folder / "avro", {"a": "double", "b": decimal, "c": "long", "d": "string"}, [row])

    declared = table("t", "a DECIMAL(5, 2), b DECIMAL(5, 2), c DOUBLE, d DECIMAL(5, 2)", files(form, form))
    assert sql.rows(declared + "SELECT a, b, c = POWER(2, 53), d FROM t") == [["0.30", "-1.01", True, "2.35"]]


def test_conversion_via_text_gives_the_values_of_release_0_3(sql: Sql, postgres: Postgres, kafka: Kafka) -> None:
    row = {"f": 0.1, "b": b"\xff"}
    pq.write_table(pa.Table.from_pylist([row], pa.schema({"f": pa.float32(), "b": pa.binary()})), sql.folder / "parquet")
    postgres.run(r"CREATE TABLE textual AS SELECT 0.1::real AS f, '\xff'::bytea AS b")
    schema = {"type": "record", "name": "r", "fields": [{"name": "f", "type": "float"}, {"name": "b", "type": "bytes"}]}
    fastavro.schemaless_writer(value := io.BytesIO(), schema, row)
    kafka.send("textual", {"value": value.getvalue()})
    topic = kafka.options("textual") + f"format=avro avro.schema={json.dumps(schema).replace(' ', '')} "

    for options in [files("parquet", "parquet"), postgres.jdbc("textual"), topic]:
        declared = table("t", "f DOUBLE, b STRING", options + "type-conversion=text")
        assert sql.rows(declared + "SELECT * FROM t WHERE b = '/w=='") == [["0.1", "/w=="]]


def test_a_lookup_finds_the_decimals_that_a_scan_reads(sql: Sql, postgres: Postgres) -> None:
    postgres.run(
        "CREATE TABLE rounded (id int, n numeric, f real); INSERT INTO rounded VALUES (1, 1.005, 1.005), (2, 1.004, 1.004)"
    )
    tables = "".join(table(name, "id INT, n DECIMAL(5, 2), f DECIMAL(5, 2)", postgres.jdbc("rounded")) for name in "ab")
    found = (
        "SELECT a.id, b.id FROM (SELECT *, PROCTIME() AS p FROM a) a JOIN b FOR SYSTEM_TIME AS OF a.p ON a.n = b.n AND a.f = b.f"
    )
    assert sql.rows(tables + found) == [[1, 1], [2, 2]]


def test_char_values_compare_as_in_postgres(sql: Sql, postgres: Postgres) -> None:
    postgres.run("""
        CREATE TABLE fixed (id int PRIMARY KEY, c char(8), v varchar(8), a char(3)[]);
        INSERT INTO fixed VALUES (1, 'open', 'returned', '{x}'), (2, 'returned', 'open', '{y}'), (3, ' open', '', '{}');
    """)
    conditions = ["c = 'open'", "c = 'open  '", "c <= 'open'", "c IN ('open ', 'x')", "c <> CAST('open' AS CHAR(8))"]
    conditions += ["CHAR_LENGTH(c) = 4", "c || '!' = 'open!'", "c IN (SELECT v FROM fixed)"]
    query = " UNION ALL ".join(f"SELECT {at}, id FROM fixed WHERE {condition}" for at, condition in enumerate(conditions))
    columns = "id INT, c CHAR(8), v VARCHAR(8), a ARRAY<STRING>"
    scanned = table("fixed", columns, postgres.jdbc("fixed"))
    assert [f"{at}|{id}" for at, id in sql.rows(scanned + query)] == postgres.run(query)

    found = "SELECT f.c, f.a FROM (SELECT v, PROCTIME() AS p FROM fixed) k JOIN fixed FOR SYSTEM_TIME AS OF k.p f ON k.v = f.c"
    assert sql.rows(scanned + found) == [["open", ["x"]], ["returned", ["y"]]]
