"""Tables get their columns from CSV and JSON files, and from what PostgreSQL, PyArrow and fastavro have written."""

import gzip
import io
import json
import subprocess
from datetime import UTC, date, datetime
from decimal import Decimal

import fastavro
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from clients import BINARY, Kafka, Postgres, Sql, table
from services import Site, run, until

ROW = {"id": 1, "price": Decimal("2.50"), "day": date(2026, 1, 31), "at": datetime(2026, 1, 31, 8, tzinfo=UTC), "tags": ["a"]}
TYPES = ["INT", "DECIMAL(8, 2)", "DATE", "TIMESTAMP_LTZ(6)", "ARRAY<STRING>"]
SHOWN = [1, "2.50", "2026-01-31", "2026-01-31 08:00:00.000000Z", ["a"]]
AVRO = [
    ["null", "int"],
    {"type": "bytes", "logicalType": "decimal", "precision": 8, "scale": 2},
    {"type": "int", "logicalType": "date"},
    {"type": "long", "logicalType": "timestamp-micros"},
    {"type": "array", "items": "string"},
]


def declared(options: str, partitions: str = "") -> str:
    return table("t", "", options, partitions).replace("() ", "")


def read(sql: Sql, declaration: str) -> tuple[list[str], list[object]]:
    answer = json.loads(sql.run(declaration + "TABLE t", "--json"), parse_float=str)
    (row,) = answer["rows"]
    return [column["type"] for column in answer["columns"]], row


def test_postgres_also_gives_its_key(sql: Sql, postgres: Postgres) -> None:
    postgres.run("""CREATE TABLE asked (id int PRIMARY KEY, price numeric(8, 2), "a `day`" date, at timestamptz, tags text[]);
        INSERT INTO asked VALUES (1, 2.5, '2026-01-31', '2026-01-31 08:00Z', '{a}')""")
    assert read(sql, declared(postgres.jdbc("asked"))) == (TYPES, SHOWN)
    shown = run(BINARY, "sql", "-m", sql.address, text=declared(postgres.cdc("asked")) + "SHOW CREATE TABLE t;")
    assert "PRIMARY KEY (`id`)" in shown


def test_parquet_with_partitions(sql: Sql) -> None:
    types = [pa.uint64(), pa.decimal128(8, 2), pa.date32(), pa.timestamp("us", "UTC"), pa.list_(pa.string())]
    (sql.folder / "in/land=de").mkdir(parents=True)
    pq.write_table(pa.Table.from_pylist([ROW], pa.schema(zip(ROW, types, strict=True))), sql.folder / "in/land=de/a")
    expected = ["DECIMAL(20, 0)", *TYPES[1:], "STRING"], [*SHOWN, "de"]
    assert read(sql, declared("connector=filesystem path=in format=parquet", "land")) == expected


def test_avro_in_a_file_and_in_a_registry(sql: Sql, kafka: Kafka, site: str) -> None:
    schema = {"type": "record", "name": "r", "fields": [{"name": name, "type": of} for name, of in zip(ROW, AVRO, strict=True)]}
    with (sql.folder / "in").open("wb") as file:
        fastavro.writer(file, schema, [ROW])
    assert read(sql, declared("connector=filesystem path=in format=avro")) == (TYPES, SHOWN)
    value = io.BytesIO()
    fastavro.schemaless_writer(value, schema, ROW)
    kafka.send("asked", {"value": b"\0\0\0\0\x4d" + value.getvalue()})
    entry = {"id": 0x4D, "schema": json.dumps(schema)}
    Site.documents["/subjects/asked-value/versions/latest"] = Site.documents["/schemas/ids/77"] = entry
    topic = declared(kafka.options("asked") + f"format=avro-confluent avro-confluent.url={site}")
    assert read(sql, topic) == (TYPES, SHOWN)
    for of, error in [(["null", "r"], "contains itself"), (["int", "string"], "union of several")]:
        entry["schema"] = json.dumps(schema | {"fields": [{"name": "next", "type": of}]})
        with pytest.raises(RuntimeError, match=error):
            sql.run(topic)


def test_csv_in_another_notation_encoding_and_compression(sql: Sql) -> None:
    (sql.folder / "in.gz").write_bytes(gzip.compress(";día;n;n\r\n0;1.2.2026;1,5;NA\r\n1;13.2.2026;2,5;7\r\n".encode("utf-16")))
    rows = sql.rows(declared("connector=filesystem path=in.gz format=csv") + "SELECT column0, `día`, n, n_1 FROM t")
    assert rows == [[0, "2026-02-01", "1.5", None], [1, "2026-02-13", "2.5", 7]]


def test_a_doubtful_guess_gives_a_warning_in_a_script_that_only_declares(sql: Sql) -> None:
    (sql.folder / "in").write_text("id,weight\n1,12 kg\n")
    script = declared(f"connector=filesystem path={sql.folder}/in format=csv")
    done = subprocess.run([BINARY, "sql", "-m", sql.address], input=script, capture_output=True, text=True, check=True)
    assert "'csv.fields.weight.number-units' = 'kg'" in done.stderr


@pytest.mark.parametrize(("encoding", "line_end"), [("utf-8", "\n"), ("utf-8", "\r"), ("utf-16", "\r\n")])
def test_a_total_at_the_end_of_a_large_file_gives_a_warning(sql: Sql, encoding: str, line_end: str) -> None:
    lines = ["item,price", *[f"{'tea' * 100},2"] * 10_000, "Total,20000", ""]
    (sql.folder / "in").write_bytes(line_end.join(lines).encode(encoding))
    script = declared(f"connector=filesystem path={sql.folder}/in format=csv")
    done = subprocess.run([BINARY, "sql", "-m", sql.address], input=script, capture_output=True, text=True, check=True)
    assert "'csv.skip-prefix' = 'Total,'" in done.stderr


def test_inferred_microseconds_can_be_event_time(sql: Sql) -> None:
    (sql.folder / "in").write_text('{"sent": "2026-03-01T10:00:05.123456+00:00"}\n')
    events = table("t", "WATERMARK FOR sent AS sent", "connector=filesystem path=in format=json")
    windows = "TUMBLE(TABLE t, DESCRIPTOR(sent), INTERVAL '1' MINUTE) GROUP BY window_start, window_end"
    assert sql.rows(f"{events} SELECT COUNT(*) FROM {windows}") == [[1]]


def test_a_value_beyond_the_sample_is_not_rounded(sql: Sql) -> None:
    records = [{"n": 1, "padding": "x" * 10_000}] * 220 + [{"n": 1.5}]
    (sql.folder / "in.gz").write_bytes(gzip.compress(json.dumps(records).encode()))
    with pytest.raises(RuntimeError, match=r"'1\.5' is not a valid BIGINT"):
        sql.run(declared("connector=filesystem path=in.gz format=json") + "SELECT SUM(n) FROM t")


def test_a_column_that_only_a_later_file_has_gives_a_warning(sql: Sql) -> None:
    folder = sql.folder / "in" / "day=1"
    folder.mkdir(parents=True)
    (folder / "a.csv").write_text("id,amount\n1,5\n")
    create = declared("connector=filesystem path=in format=csv").replace("TABLE t", "TABLE widened")
    sql.run(f"USE CATALOG millrace; {create}")

    def warnings() -> list[str]:
        result = json.loads(sql.run("USE CATALOG millrace; SELECT id FROM widened", "--json"))
        return [warning["reason"] for warning in result.get("data-warnings", [])]

    assert warnings() == []
    (folder / "b.csv").write_text("id,tax,amount\n2,1,6\n")
    (warning,) = warnings()
    assert "without the column `tax`" in warning

    sql.run("USE CATALOG millrace; ALTER TABLE widened ADD tax BIGINT; ALTER TABLE widened SET ('csv.missing-columns' = 'null')")
    assert sql.rows("USE CATALOG millrace; SELECT id, tax FROM widened") == [[1, None], [2, 1]]
    sql.run("USE CATALOG millrace; DROP TABLE widened")


def test_a_stored_table_is_inferred_again_only_if_it_is_replaced(sql: Sql) -> None:
    def shown(verb: str) -> str:
        create = declared("connector=filesystem path=in format=csv").replace("CREATE TABLE t", f"{verb} TABLE inferred")
        return sql.run(f"USE CATALOG millrace; {create} SHOW CREATE TABLE inferred")

    (sql.folder / "in").write_text("tokens\n1\nNA\n")
    first = shown("CREATE")
    assert "`tokens` BIGINT" in first

    (sql.folder / "in").write_text("tokens\n1.5\n")
    assert shown("CREATE") == first
    assert "`tokens` DOUBLE" in shown("CREATE OR REPLACE")
    sql.run("USE CATALOG millrace; DROP TABLE inferred")


def test_a_job_does_not_resume_with_other_inferred_types(sql: Sql) -> None:
    options = "connector=filesystem path=in format=json source.monitor-interval=1s"
    insert = table("o", "n STRING", "connector=blackhole") + "INSERT INTO o SELECT CAST(n AS STRING) FROM t"
    (sql.folder / "in").mkdir()
    (sql.folder / "in/a").write_text('{"n": 1}\n')
    sql.start(declared(options) + insert)

    [job] = sql.jobs()
    until(lambda: json.loads(sql.rest(f"jobs/{job}/checkpoints"))["counts"]["completed"] > 0, True)
    stopped = run(BINARY, "stop", "-m", sql.address, job, "-p", sql.folder / "savepoints", "--json")
    resume = f"SET 'execution.state-recovery.path' = '{json.loads(stopped)['location']}';"

    (sql.folder / "in/b").write_text('{"n": 2.0}\n')
    with pytest.raises(RuntimeError, match="inferred columns or types of the table 't' have changed"):
        sql.start(resume + declared(options) + insert)
    sql.start(resume + table("t", "n BIGINT", options) + insert)
