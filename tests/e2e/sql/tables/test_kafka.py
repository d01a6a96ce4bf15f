"""Kafka tables against librdkafka and fastavro."""

import io
import json
from datetime import UTC, date, datetime
from decimal import Decimal
from typing import Any

import fastavro
from clients import Kafka, Sql, table
from services import Site, until

KEYED = "id INT, n BIGINT, PRIMARY KEY (id) NOT ENFORCED"
NUMBERS = table("numbers", "n INT", "connector=datagen fields.n.kind=sequence fields.n.start=1 fields.n.end=1000")


def test_upserts_and_tombstones(sql: Sql, kafka: Kafka) -> None:
    formats = "key.format=json value.format=csv value.fields-include=EXCEPT_KEY sink.delivery-guarantee=exactly-once"
    tables = "".join(table(name, KEYED, kafka.options(name, "upsert-kafka") + formats) for name in ("stock", "mirror"))
    records = [(1, "5"), (2, "6"), (1, "7"), (2, None), (3, None), (4, "8")]
    kafka.send("stock", *({"key": json.dumps({"id": key}), "value": value} for key, value in records))
    assert sql.rows(tables + "SELECT COUNT(*), SUM(n) FROM stock") == [[2, 15]]

    def mirror() -> dict[bytes, bytes]:
        latest = {it.key(): it.value() for it in kafka.read("mirror")}
        return {key: value for key, value in latest.items() if value is not None}

    kafka.send("mirror", {"key": "creates the topic"})
    sql.start(tables.replace("latest-offset", "unbounded") + "INSERT INTO mirror SELECT * FROM stock")
    until(mirror, {b'{"id":1}': b"7", b'{"id":4}': b"8"})
    kafka.send("stock", {"key": '{"id":1}'}, {"key": '{"id":4}', "value": "9"})
    until(mirror, {b'{"id":4}': b"9"})


def test_changes_are_read_back_in_order(sql: Sql, kafka: Kafka) -> None:
    for name, key in [("unkeyed", ""), ("keyed", "key.format=raw key.fields=id")]:
        columns = "origin STRING METADATA FROM 'value.source.table' VIRTUAL, " + KEYED
        tables = NUMBERS + table("t", columns, kafka.options(name) + f"format=debezium-json {key}")
        sql.run(tables + "INSERT INTO t SELECT n % 3, COUNT(*) FROM numbers GROUP BY n % 3 HAVING COUNT(*) < 334")
        assert sql.rows(tables + "SELECT * FROM t") == [[None, 0, 333], [None, 2, 333]]


def test_keys_metadata_and_positions(sql: Sql, kafka: Kafka) -> None:
    headers = [("a", b"\xff"), ("b", None)]
    kafka.send(
        "parts", *({"key": f'{{"id":{n}}}', "value": f"v{n}", "timestamp": 1000 + n, "headers": headers} for n in range(3))
    )
    columns = "k_id INT, v STRING, sent TIMESTAMP(3) METADATA FROM 'timestamp', headers MAP<STRING, BYTES> METADATA, "
    columns += "`offset` INT METADATA VIRTUAL, topic STRING METADATA VIRTUAL"
    formats = "format=raw key.format=json key.fields=k_id key.fields-prefix=k_ value.fields-include=EXCEPT_KEY "
    for start in [
        "timestamp scan.startup.timestamp-millis=1002",
        "specific-offsets scan.startup.specific-offsets=partition:0,offset:2",
    ]:
        source = table("t", columns, kafka.options("parts") + formats + f"scan.startup.mode={start}")
        assert sql.rows(source + "SELECT * FROM t") == [
            [2, "v2", "1970-01-01 00:00:01.002", [["a", "x'ff'"], ["b", None]], 2, "parts"]
        ]
    sql.run(source + table("o", columns, kafka.options("copy") + formats) + "INSERT INTO o SELECT k_id, v, sent, headers FROM t")
    assert [(it.key(), it.value(), it.timestamp()[1], it.headers()) for it in kafka.read("copy")] == [
        (b'{"id":2}', b"v2", 1002, headers)
    ]


def test_dead_letters(sql: Sql, kafka: Kafka) -> None:
    kafka.send("mixed.1", {"value": '[{"n":1},{"n":2}]'}, {"value": '{"n":"x"}'}, {"value": None}, {"value": '{"n":3}'})
    options = kafka.options(r"mixed\..*").replace("topic=", "topic-pattern=") + "format=json scan.dead-letter-topic=dead"
    assert sql.rows(table("t", "n INT", options) + "SELECT * FROM t") == [[1], [2], [3]]
    assert [it.value() for it in kafka.read("dead")] == [b'{"n":"x"}']


def test_an_upsert_that_becomes_a_dead_letter_deletes_its_row(sql: Sql, kafka: Kafka) -> None:
    upserts = [(1, '{"n":1}'), (2, '{"n":2}'), (1, '{"n":"x"}')]
    kafka.send("spoiled", *({"key": f'{{"id":{key}}}', "value": value} for key, value in upserts))
    options = kafka.options("spoiled", "upsert-kafka") + "key.format=json value.format=json scan.dead-letter-topic=unread"
    assert sql.rows(table("t", "id INT PRIMARY KEY NOT ENFORCED, n INT", options) + "SELECT * FROM t") == [[2, 2]]
    assert [it.value() for it in kafka.read("unread")] == [b'{"n":"x"}']


def test_a_transaction_whose_rows_are_all_skipped_is_no_failure(sql: Sql, kafka: Kafka) -> None:
    schema = '{"type":"record","name":"R","fields":[{"name":"n","type":"long"}]}'
    options = kafka.options("unfit") + f"format=avro avro.schema={schema} sink.delivery-guarantee=exactly-once"
    script = table("o", "n BIGINT", options) + "INSERT INTO o VALUES (CAST(NULL AS BIGINT))"

    output = sql.run(script, "--json", "-D", "execution.failed-records=skip")
    assert "numFailedRecordsSkipped" in output
    assert kafka.read("unfit") == []


def test_formats_with_a_registry(sql: Sql, kafka: Kafka, site: str) -> None:
    types = {
        "d": {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2},
        "born": {"type": "int", "logicalType": "date"},
        "seen": {"type": "long", "logicalType": "timestamp-micros"},
    }
    schema: Any = {"type": "record", "name": "R", "fields": [{"name": name, "type": ["null", it]} for name, it in types.items()]}
    row = {"d": Decimal("-12345678901234567890.10"), "born": date(1969, 1, 2), "seen": datetime(1969, 1, 2, 3, 4, 5, 678901, UTC)}
    sides = [
        {"name": "before", "type": ["null", schema]},
        {"name": "after", "type": ["null", "R"]},
        {"name": "op", "type": "string"},
    ]
    event = {"type": "record", "name": "E", "fields": sides}

    def avro(schema: Any, value: Any) -> bytes:
        fastavro.schemaless_writer(out := io.BytesIO(), schema, value)
        return out.getvalue()

    columns = "d DECIMAL(30, 2), born DATE, seen TIMESTAMP_LTZ(6)"
    shown = ["-12345678901234567890.10", "1969-01-02", "1969-01-02 03:04:05.678901Z"]
    cases: list[tuple[str, str, bytes, str, Any]] = [
        ("avro", json.dumps(schema), avro(schema, row), columns, shown),
        ("debezium-avro", json.dumps(event), avro(event, {"before": None, "after": row, "op": "c"}), columns, shown),
        (
            "protobuf",
            'syntax = "proto3"; message M { int64 n = 1; optional string s = 2; }',
            b"\0\x08\x07",
            "n BIGINT, s STRING",
            [7, None],
        ),
        ("json", '{"type": "object"}', b'{"n":7}', "n INT", [7]),
    ]
    for number, (name, text, value, columns, expected) in enumerate(cases, 1):
        entry = {"id": number, "version": 1, "schema": text, "schemaType": name.split("-")[-1].upper()}
        Site.documents |= {f"/schemas/ids/{number}": entry, f"/subjects/{name}-value/versions/latest": entry}
        record = number.to_bytes(5, "big") + value
        kafka.send(name, {"value": record})
        login = f"{name}-confluent.basic-auth.user-info=a:${{secret:shop}}"
        declared = table("t", columns, kafka.options(name) + f"format={name}-confluent {name}-confluent.url={site} {login}")
        assert sql.rows(declared + "SELECT * FROM t") == [expected]
        sql.run(declared + "INSERT INTO t SELECT * FROM t")
        assert [it.value() for it in kafka.read(name)] == [record, record]


def test_a_field_that_no_avro_schema_has_is_reported(sql: Sql, kafka: Kafka, site: str) -> None:
    options = kafka.options("lacking") + f"format=avro-confluent avro-confluent.url={site}"
    sql.run(table("t", "cart ROW<n INT>, note INT", options) + "INSERT INTO t SELECT ROW(1), CAST(NULL AS INT)")

    result = json.loads(sql.run(table("t", "cart ROW<n INT, typo INT>, note INT", options) + "TABLE t", "--json"))
    assert [warning["counter"] for warning in result["data-warnings"]] == ["numColumnMisses.cart.typo"]


def test_avro_keys_and_values_need_no_schema_beforehand(sql: Sql, kafka: Kafka, site: str) -> None:
    columns = "id INT NOT NULL, tags ARRAY<ROW<s STRING>>, price DECIMAL(5, 2), seen TIMESTAMP(3)"
    insert = "INSERT INTO t VALUES (7, ARRAY[ROW('é')], 1.50, TIMESTAMP '1969-01-02 03:04:05.678')"
    records = {}
    for form in ("avro-confluent", "avro"):
        options = kafka.options(f"new-{form}") + f"key.format={form} key.fields=id value.format={form}"
        options += f" key.{form}.url={site} value.{form}.url={site}" * (form != "avro")
        sql.run(table("t", columns, options + " value.fields-include=EXCEPT_KEY") + insert)
        rows = sql.rows(table("t", columns, options + " value.fields-include=EXCEPT_KEY") + "SELECT * FROM t")
        assert rows == [[7, [["é"]], "1.50", "1969-01-02 03:04:05.678"]]
        [record] = kafka.read(f"new-{form}")
        records[form] = [record.key(), record.value()]
    value = {"tags": [{"s": "é"}], "price": Decimal("1.50"), "seen": datetime(1969, 1, 2, 3, 4, 5, 678000, UTC)}
    for part, framed, plain, expected in zip(["key", "value"], *records.values(), [{"id": 7}, value], strict=True):
        entry = Site.documents[f"/subjects/new-avro-confluent-{part}/versions/latest"]
        assert framed == entry["id"].to_bytes(5, "big") + plain
        assert fastavro.schemaless_reader(io.BytesIO(plain), json.loads(entry["schema"])) == expected
