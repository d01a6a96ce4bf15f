"""Seeded random tables in every type, and the typed rows that PyArrow's values stand for."""

import base64
import datetime
import decimal
import json
import math
import random
import struct
import uuid

import pyarrow as pa

decimal.getcontext().prec = 100
DIGITS = {"ms": 3, "us": 6, "ns": 9}
EPOCH = datetime.datetime(1970, 1, 1)
DAYS = (-719_162, 2_932_896)  # The years 1 to 9999.

POINT = pa.struct([pa.field("x", pa.int32(), nullable=False), ("tags", pa.list_(pa.string()))])

# The types that every format and Iceberg have, each with its name in a schema.
COMMON = {
    "flag": (pa.bool_(), "BOOLEAN"),
    "number": (pa.int32(), "INT"),
    "big": (pa.int64(), "BIGINT"),
    "single": (pa.float32(), "FLOAT"),
    "wide": (pa.float64(), "DOUBLE"),
    "price": (pa.decimal128(9, 2), "DECIMAL(9, 2)"),
    "sum": (pa.decimal128(18, 0), "DECIMAL(18)"),
    "exact": (pa.decimal128(38, 20), "DECIMAL(38, 20)"),
    "text": (pa.string(), "STRING"),
    "blob": (pa.binary(), "BYTES"),
    "code": (pa.binary(3), "BINARY(3)"),
    "day": (pa.date32(), "DATE"),
    "clock": (pa.time64("us"), "TIME(6)"),
    "local": (pa.timestamp("us"), "TIMESTAMP"),
    "instant": (pa.timestamp("us", "UTC"), "TIMESTAMP(6) WITH LOCAL TIME ZONE"),
    "token": (pa.uuid(), "UUID"),
}
NESTED = {
    "matrix": (pa.list_(pa.list_(pa.float32())), "ARRAY<ARRAY<FLOAT>>"),
    "point": (POINT, "ROW<x INT NOT NULL, tags ARRAY<STRING>>"),
    "path": (pa.list_(POINT), "ARRAY<ROW(x INT NOT NULL, tags ARRAY<STRING>)>"),
    "days": (pa.map_(pa.string(), pa.list_(pa.date32())), "MAP<STRING, ARRAY<DATE>>"),
    "names": (pa.map_(pa.int64(), pa.string()), "MAP<BIGINT, STRING>"),
}
# Those of files, but not of Iceberg.
FURTHER = {
    "tiny": (pa.int8(), "TINYINT"),
    "small": (pa.int16(), "SMALLINT"),
    "clock_ms": (pa.time32("ms"), "TIME(3)"),
    "local_ms": (pa.timestamp("ms"), "TIMESTAMP(3)"),
    "instant_ns": (pa.timestamp("ns", "UTC"), "TIMESTAMP_LTZ(9)"),
}
# Those that are only read.
FOREIGN = {
    "u8": (pa.uint8(), ""),
    "u32": (pa.uint32(), ""),
    "u64": (pa.uint64(), ""),
    "half": (pa.float16(), ""),
    "huge": (pa.decimal256(70, 30), ""),
    "clock_ns": (pa.time64("ns"), ""),
    "nothing": (pa.null(), ""),
    'a "name"\n': (pa.large_string(), ""),
}


def schema_of(columns):
    return pa.schema([pa.field("id", pa.int64(), nullable=False)] + [(name, of) for name, (of, _) in columns.items()])


def declared(columns):
    return ", ".join(["id BIGINT NOT NULL"] + [f"`{name}` {text}" for name, (_, text) in columns.items()])


def between(rng, low, high):
    return rng.choice([low, high, rng.randint(low, high), rng.randint(max(low, -99), min(high, 99))])


def value(rng, of, nullable=True):
    """Returns a random value. Dates and times are numbers."""
    types = pa.types
    if types.is_null(of) or (nullable and rng.random() < 0.15):
        return None
    if types.is_boolean(of):
        return rng.random() < 0.5
    if types.is_integer(of):
        low = -(2 ** (of.bit_width - 1)) if types.is_signed_integer(of) else 0
        return between(rng, low, low + 2**of.bit_width - 1)
    if types.is_floating(of):
        any_bits = struct.unpack({16: "e", 32: "f", 64: "d"}[of.bit_width], rng.randbytes(of.bit_width // 8))[0]
        return rng.choice([any_bits, any_bits, any_bits, rng.choice([math.nan, math.inf, -math.inf, -0.0, 1.0])])
    if types.is_decimal(of):
        return decimal.Decimal(between(rng, 1 - 10**of.precision, 10**of.precision - 1)).scaleb(-of.scale)
    if types.is_string(of) or types.is_large_string(of):
        return "".join(rng.choices('ab ,"\\/\n\r\t\x01é€😀', k=rng.choice([0, 1, 3, 20, 90])))
    if of == pa.uuid():
        return rng.randbytes(16)
    if types.is_binary(of) or types.is_fixed_size_binary(of):
        return rng.randbytes(rng.randrange(9) if types.is_binary(of) else of.byte_width)
    if types.is_date(of):
        return between(rng, *DAYS)
    if types.is_time(of):
        return between(rng, 0, 86_400 * 10 ** DIGITS[of.unit] - 1)
    if types.is_timestamp(of):
        per_day = 86_400 * 10 ** DIGITS[of.unit]
        return between(rng, max(DAYS[0] * per_day, 1 - 2**63), min(DAYS[1] * per_day, 2**63 - 2))
    if types.is_map(of):
        return list({value(rng, of.key_type, False): value(rng, of.item_type) for _ in range(rng.randrange(4))}.items())
    if types.is_list(of):
        return [value(rng, of.value_type) for _ in range(rng.randrange(4))]
    return {field.name: value(rng, field.type, field.nullable) for field in of}


def random_rows(seed, schema, count):
    rng = random.Random(seed)
    return [{field.name: value(rng, field.type) for field in schema} | {"id": number} for number in range(count)]


def plain(of):
    """Returns the type in which dates and times are numbers, which Python would round."""
    if pa.types.is_temporal(of):
        return pa.int32() if of.bit_width == 32 else pa.int64()
    if pa.types.is_map(of):
        return pa.map_(plain(of.key_type), plain(of.item_type))
    if pa.types.is_list(of) or pa.types.is_large_list(of):
        return pa.list_(plain(of.value_type))
    if pa.types.is_struct(of):
        return pa.struct([(field.name, plain(field.type)) for field in of])
    return of.storage_type if of == pa.uuid() else of


def rows_of(table):
    return table.cast(pa.schema(plain(pa.struct(table.schema)))).to_pylist()


def typed(of, found):
    """Returns a value as docs/connect/typed-rows.md has it in JSON."""
    types = pa.types
    if found is None:
        return None
    if isinstance(found, float):
        return found if math.isfinite(found) else json.dumps(found)
    if types.is_decimal(of):
        return f"{found:.{of.scale}f}"
    if isinstance(found, bytes):
        return str(uuid.UUID(bytes=found)) if of == pa.uuid() else base64.b64encode(found).decode()
    if types.is_date(of):
        return (EPOCH + datetime.timedelta(days=found)).date().isoformat()
    if types.is_time(of) or types.is_timestamp(of):
        seconds, fraction = divmod(found, 10 ** DIGITS[of.unit])
        text = (EPOCH + datetime.timedelta(seconds=seconds)).isoformat() + f".{fraction:0{DIGITS[of.unit]}}".rstrip("0").rstrip(
            "."
        )
        return text[11:] if types.is_time(of) else text + ("Z" if of.tz else "")
    if types.is_map(of):
        return {str(key): typed(of.item_type, item) for key, item in dict(found).items()}
    if types.is_list(of):
        return [typed(of.value_type, item) for item in found]
    if types.is_struct(of):
        return {field.name: typed(field.type, found[field.name]) for field in of}
    return found


def lines(schema, rows):
    of = pa.struct(schema)
    return [json.dumps(typed(of, row)) for row in rows]


def widened(of, found):
    """Replaces each FLOAT of a typed row, which is the shortest text for its 32 bits, by its exact value."""
    if of == pa.float32() and isinstance(found, float):
        return struct.unpack("f", struct.pack("f", found))[0]
    if pa.types.is_list(of) and found:
        return [widened(of.value_type, item) for item in found]
    if pa.types.is_struct(of) and found:
        return {name: widened(of[name].type, item) for name, item in found.items()}
    return found


def check_same(what, expected, found):
    for wanted, row in zip(expected, found):
        if wanted != row:
            wanted, row = json.loads(wanted), json.loads(row)
            differing = {name: (it, row.get(name)) for name, it in wanted.items() if json.dumps(it) != json.dumps(row.get(name))}
            raise AssertionError(
                f"{what}: in the row {wanted.get('id')}, expected and found: {differing or (wanted, row)}"[:2000]
            )
    assert len(expected) == len(found), f"{what}: {len(found)} rows instead of {len(expected)}"
