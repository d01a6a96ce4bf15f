"""Every stored type with its extreme values, and a model of what each is worth in every declared type.

A case is a kind of value, the value, the type that must take it, and what the writer needs. Times count nanoseconds.
"""

import base64
import json
import math
import re
import struct
import uuid
from decimal import ROUND_HALF_UP, Context, Decimal, InvalidOperation
from fractions import Fraction

import fastavro
import pyarrow as pa
import pyarrow.parquet as pq

INTEGERS = ["TINYINT", "SMALLINT", "INT", "BIGINT"]
DECLARED = [
    *INTEGERS,
    *["BOOLEAN", "FLOAT", "DOUBLE", "DECIMAL(5, 2)", "DECIMAL(20, 0)", "DECIMAL(38, 9)", "STRING", "BYTES", "DATE", "TIME(0)"],
    *["TIME(3)", "TIMESTAMP(0)", "TIMESTAMP(6)", "TIMESTAMP(9)", "TIMESTAMP_LTZ(3)", "TIMESTAMP_LTZ(9)", "ARRAY<INT>"],
    *["MAP<STRING, BIGINT>", "ROW<a INT>"],
]
SECOND, DAY = 10**9, 86_400 * 10**9
UNITS = {"ms": 10**6, "us": 10**3, "ns": 1}
FIRST_DAY, LAST_DAY = -719_162, 2_932_896
ID = uuid.UUID(int=2**127 + 5)
FLOATS = {32: [0.5, 2.0**24, 3.4028234663852886e38, math.nan], 64: [0.1, -0.0, 2.0**63, 5e-324, 1e300, -math.inf]}
DECIMALS = {(5, 2): ["-999.99", "1.00"], (38, 9): ["9" * 29 + ".999999999", "0.000000001"]}
TEXTS = ["Oslo", "", "1234", "é😀", "2026-01-31", "true"]
BYTES = [b"Oslo", b"\xff\x00"]


def integers(bits):
    return [("integer", it, INTEGERS[bits.bit_length() - 4]) for it in [-(2 ** (bits - 1)), 2 ** (bits - 1) - 1, 1]]


def floats(bits):
    return [(f"float{bits}", it, {32: "FLOAT", 64: "DOUBLE"}[bits]) for it in FLOATS[bits]]


def decimals(digits):
    return [("decimal", Decimal(it), f"DECIMAL{digits}") for it in DECIMALS[digits]]


def times(unit):
    return [("time", it, "TIME(3)") for it in [0, DAY - UNITS[unit]]]


def moments(kind, unit):
    """The first and the last number of nanoseconds are Debezium's infinity."""
    ends = [-(2**63) + 1, 2**63 - 2] if unit == "ns" else [FIRST_DAY * DAY, (LAST_DAY + 1) * DAY - UNITS[unit]]
    return [(kind, it, "TIMESTAMP(9)" if kind == "timestamp" else "TIMESTAMP_LTZ(9)") for it in [*ends, -UNITS[unit]]]


BOOLEANS = [("boolean", True, "BOOLEAN")]
STRINGS = [("text", it, "STRING") for it in TEXTS]
BINARIES = [("bytes", it, "BYTES") for it in BYTES]
DATES = [("date", it * DAY, "DATE") for it in [FIRST_DAY, -1, LAST_DAY]]
UUIDS = [("uuid", ID, "STRING")]
LISTS = [("nested", [1, None], "ARRAY<INT>"), ("nested", [2**40], "STRING")]
ROWS, MAPS = [("nested", {"a": 1}, "ROW<a INT>")], [("nested", {"a": 2**40}, "MAP<STRING, BIGINT>")]


def each(*groups):
    """A group is what a writer needs, its cases, and how it spells a value."""
    return [(*case, stored, spell(case[1])) for stored, cases, spell in groups for case in cases]


def same(value):
    return value


def count(unit):
    return lambda value: value // UNITS.get(unit, DAY)


def parquet_cases():
    unsigned = [(pa.type_for_alias(f"uint{bits}"), [("integer", 2**bits - 1, "DECIMAL(20, 0)")], same) for bits in [8, 32, 64]]
    return each(
        (pa.bool_(), BOOLEANS, same),
        *[(pa.type_for_alias(f"int{bits}"), integers(bits), same) for bits in [8, 16, 32, 64]],
        *unsigned,
        (pa.float16(), [("float32", 65504.0, "FLOAT")], same),
        *[(pa.type_for_alias(f"float{bits}"), floats(bits), same) for bits in FLOATS],
        *[(pa.decimal128(*digits), decimals(digits), same) for digits in DECIMALS],
        (pa.string(), STRINGS, same),
        (pa.binary(), BINARIES, same),
        (pa.binary(4), BINARIES[:1], same),
        (pa.uuid(), UUIDS, lambda value: value.bytes),
        (pa.date32(), DATES, count("day")),
        *[((pa.time32 if unit == "ms" else pa.time64)(unit), times(unit), count(unit)) for unit in UNITS],
        *[(pa.timestamp(unit), moments("timestamp", unit), count(unit)) for unit in UNITS],
        *[(pa.timestamp(unit, "UTC"), moments("instant", unit), count(unit)) for unit in UNITS],
        ("int96", moments("instant", "us"), count("us")),
        (pa.list_(pa.int64()), LISTS, same),
        (pa.struct({"a": pa.int64()}), ROWS, same),
        (pa.map_(pa.string(), pa.int64()), MAPS, same),
    )


def write_parquet(path, stored, value):
    is_old = isinstance(stored, str)
    column = pa.array([value], pa.timestamp("us") if is_old else stored)
    pq.write_table(pa.table({"v": column}), path, store_schema=False, use_deprecated_int96_timestamps=is_old)


def avro_cases():
    def logical(base, meaning, **more):
        return {"type": base, "logicalType": meaning, **more}

    names = {"ms": "millis", "us": "micros", "ns": "nanos"}
    fixed = {"name": "digits", "size": 16}
    return each(
        ("boolean", BOOLEANS, same),
        ("int", integers(32), same),
        (["null", "long"], integers(64), same),
        ("float", floats(32), same),
        ("double", floats(64), same),
        (logical("bytes", "decimal", precision=5, scale=2), decimals((5, 2)), same),
        (logical("fixed", "decimal", precision=38, scale=9, **fixed), decimals((38, 9)), same),
        ("string", STRINGS, same),
        ({"type": "enum", "name": "city", "symbols": ["Rome", "Oslo"]}, STRINGS[:1], same),
        ("bytes", BINARIES, same),
        ({"type": "fixed", "name": "four", "size": 4}, BINARIES[:1], same),
        (logical("string", "uuid"), UUIDS, same),
        (logical("fixed", "uuid", **fixed), UUIDS, lambda value: value.bytes),
        (logical("int", "date"), DATES, count("day")),
        (logical("int", "time-millis"), times("ms"), count("ms")),
        (logical("long", "time-micros"), times("us"), count("us")),
        *[(logical("long", f"local-timestamp-{names[unit]}"), moments("timestamp", unit), count(unit)) for unit in UNITS],
        *[(logical("long", f"timestamp-{names[unit]}"), moments("instant", unit), count(unit)) for unit in UNITS],
        ({"type": "array", "items": ["null", "long"]}, LISTS, same),
        ({"type": "record", "name": "inner", "fields": [{"name": "a", "type": "long"}]}, ROWS, same),
        ({"type": "map", "values": "long"}, MAPS, same),
    )


def write_avro(path, stored, value):
    with open(path, "wb") as file:
        fastavro.writer(file, {"type": "record", "name": "row", "fields": [{"name": "v", "type": stored}]}, [{"v": value}])


def debezium_cases():
    """Debezium's documentation has the names and units."""

    def named(base, name, **more):
        return {"type": base, "name": name if "." in name else f"io.debezium.time.{name}", **more}

    def encoded(value):
        return base64.b64encode(value).decode()

    def digits(scale):
        return lambda value: encoded(int(Fraction(value) * 10**scale).to_bytes(17, "big", signed=True))

    prefixes = {"ms": "", "us": "Micro", "ns": "Nano"}
    decimal = "org.apache.kafka.connect.data.Decimal"
    parts = [{"field": "scale", "type": "int32"}, {"field": "value", "type": "bytes"}]
    variable = named("struct", "io.debezium.data.VariableScaleDecimal", fields=parts)
    return each(
        ({"type": "boolean"}, BOOLEANS, same),
        *[({"type": f"int{bits}"}, integers(bits), same) for bits in [8, 16, 32, 64]],
        ({"type": "float"}, floats(32)[:2], same),
        ({"type": "double"}, floats(64)[:-1], same),
        *[(named("bytes", decimal, parameters={"scale": str(it[1])}), decimals(it), digits(it[1])) for it in DECIMALS],
        (variable, decimals((5, 2)), lambda value: {"scale": 2, "value": digits(2)(value)}),
        ({"type": "string"}, STRINGS, same),
        ({"type": "bytes"}, BINARIES, encoded),
        (named("string", "IsoDate"), DATES[1:2], lambda _: "1969-12-31Z"),
        (named("string", "IsoTime"), times("ms")[1:], lambda _: "23:59:59.999Z"),
        (named("int32", "Date"), DATES, count("day")),
        *[(named("int64", f"{prefixes[unit]}Time"), times(unit), count(unit)) for unit in UNITS],
        *[(named("int64", f"{prefixes[unit]}Timestamp"), moments("instant", unit), count(unit)) for unit in UNITS],
        (named("string", "ZonedTimestamp"), [("instant", -1000, "TIMESTAMP_LTZ(9)")], lambda _: "1969-12-31T23:59:59.999999Z"),
        ({"type": "array", "items": {"type": "int64"}}, LISTS, same),
        ({"type": "struct", "fields": [{"field": "a", "type": "int64"}]}, ROWS, same),
    )


def postgres_cases():
    def quoted(value):
        return f"'{value}'"

    def after(start):
        return lambda value: f"{start} + interval '{value // DAY} days {value % DAY // 1000} microseconds'"

    return each(
        ("bool", BOOLEANS, quoted),
        *[(f"int{bits // 8}", integers(bits), quoted) for bits in [16, 32, 64]],
        *[(f"float{bits // 8}", floats(bits), quoted) for bits in FLOATS],
        ("numeric", [*decimals((38, 9)), ("decimal", Decimal("1e60"), "STRING"), ("decimal", Decimal("NaN"), "DOUBLE")], quoted),
        ("money", decimals((5, 2)), quoted),
        ("text", STRINGS, quoted),
        ("bytea", BINARIES, lambda value: f"'\\x{value.hex()}'"),
        ("uuid", UUIDS, quoted),
        ("date", DATES, after("date 'epoch'")),
        ("time", times("us"), after("time '00:00'")),
        ("timestamp", moments("timestamp", "us"), after("timestamp 'epoch'")),
        ("timestamptz", moments("instant", "us"), lambda value: f"timezone('UTC', {after('timestamp $$epoch$$')(value)})"),
        ("int8[]", LISTS, lambda value: f"ARRAY{json.dumps(value)}"),
    )


CASES = {"parquet": parquet_cases, "avro": avro_cases, "debezium": debezium_cases, "postgres": postgres_cases}


def write(store, folder):
    """Writes a file for each case. Returns their number, and the declared types."""
    for number, (*_, stored, value) in enumerate(cases := CASES[store]()):
        {"parquet": write_parquet, "avro": write_avro}[store](f"{folder}/{number}", stored, value)
    return len(cases), DECLARED


def postgres_tables():
    """Returns the statements that create a table for each stored type, the ids of each table, and the declared types."""
    tables = {}
    for number, (*_, stored, value) in enumerate(postgres_cases()):
        tables.setdefault(stored, []).append((number, value))
    statements = [
        f"CREATE TABLE m{at} (id int, v {stored}); INSERT INTO m{at} VALUES " + ", ".join(f"({n}, {it})" for n, it in rows)
        for at, (stored, rows) in enumerate(tables.items())
    ]
    return ";".join(statements), [[number for number, _ in rows] for rows in tables.values()], DECLARED


def nanoseconds(text):
    """Returns the kind and the value of a date or a time."""
    year, month, day, clock, zone = re.fullmatch(r"(?:([+-]?\d{4,})-(\d\d)-(\d\d))?[T ]?([\d:.]*)(Z?)", text).groups()
    value = sum(Fraction(part) * 60**power for part, power in zip(clock.split(":") if clock else [], [2, 1, 0])) * SECOND
    if not year:
        return "time", value
    # The calendar repeats itself every 400 years.
    cycles, year = divmod(int(year) - 2000, 400)
    value += (pa.scalar(f"{2000 + year}-{month}-{day}").cast(pa.date32()).value + cycles * 146_097) * DAY
    return "instant" if zone else "timestamp" if clock else "date", value


def single(number):
    return struct.unpack("f", struct.pack("f", number))[0]


def is_same_float(a, b):
    return a == b or math.isnan(a) and math.isnan(b)


def is_right(kind, value, declared, found):
    name, digits = re.match(r"(\w+)\(?(\d*)", declared).groups()
    if kind == "nested":
        return (json.loads(found) if name == "STRING" and isinstance(found, str) else found) == value
    if name == "BYTES":
        return base64.b64decode(found) in ([value.bytes, str(value).encode()] if kind == "uuid" else [value, str(value).encode()])
    if name == "STRING":
        if kind in ["date", "time", "timestamp", "instant"]:
            return nanoseconds(found)[1] == value
        if kind in ["float32", "float64", "decimal"]:
            own = {"float32": "FLOAT", "float64": "DOUBLE", "decimal": "DECIMAL"}[kind]
            return str(value) == found or is_right(kind, value, own, str(found).replace("$", ""))
        found = found if isinstance(found, str) else json.dumps(found)
        return found == (value.decode() if kind == "bytes" else json.dumps(value) if kind == "boolean" else str(value))
    if name == "BOOLEAN":
        return (kind in ["boolean", "integer"] and value == found) or value == json.dumps(found)
    if name in ["DATE", "TIME", "TIMESTAMP", "TIMESTAMP_LTZ"]:
        kind, value = nanoseconds(value) if kind == "text" else (kind, value)
        kinds = {"DATE": ["date"], "TIME": ["time"], "TIMESTAMP": ["date", "timestamp", "instant"], "TIMESTAMP_LTZ": ["instant"]}
        return kind in kinds[name] and nanoseconds(found)[1] == value - value % 10 ** (9 - int(digits or 0))
    if kind not in ["integer", "decimal", "float32", "float64", "text"]:
        return False
    if name in ["FLOAT", "DOUBLE"]:
        rounded = single if name == "FLOAT" else float
        return is_same_float(rounded(float(found)), rounded(float(value)))
    if scale := re.fullmatch(r"DECIMAL\(\d+, (\d+)\)", declared):
        digits = Decimal(repr(value) if kind == "float64" and value % 1 != 0 else value)
        return Decimal(found) == digits.quantize(Decimal(f"1e-{scale[1]}"), ROUND_HALF_UP, Context(prec=38))
    return Decimal(found) == Decimal(value)


def check(store, cells):
    """A cell is a case's number, a declared type, and the JSON of its value, or None for a refusal."""
    cases, wrong = CASES[store](), []
    assert len(cells) == len(cases) * len(DECLARED)
    for number, declared, text in cells:
        kind, value, natural, stored, written = cases[number]
        # As in Flink, what Debezium has sent for a time can be declared as it is.
        if store == "debezium" and kind in ["date", "time", "instant"] and not declared.startswith(("DATE", "TIME")):
            kind, value = "text" if isinstance(written, str) else "integer", written
        try:
            is_fine = (
                declared != natural if text is None else is_right(kind, value, declared, json.loads(text, parse_float=Decimal))
            )
        except (AttributeError, InvalidOperation, OverflowError, TypeError, ValueError):
            is_fine = False
        if not is_fine:
            wrong.append(f"{stored} {value!r} as {declared}: {text or 'refused'}")
    assert not wrong, "\n".join(wrong)
