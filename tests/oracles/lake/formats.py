"""Writes files with PyArrow and fastavro for Millrace to read, and reads what Millrace has written."""

import csv
import glob
import gzip
import io
import json
import random

import fastavro
import pyarrow as pa
import pyarrow.dataset
import pyarrow.parquet as pq
from servers import duck
from tables import COMMON, FOREIGN, FURTHER, NESTED, check_same, declared, lines, random_rows, rows_of, schema_of, widened

# Dates and times stay numbers.
for logical in [name for name in fastavro.read.LOGICAL_READERS if "decimal" not in name]:
    del fastavro.read.LOGICAL_READERS[logical]

COLUMNS = {
    "parquet": COMMON | NESTED | FURTHER,
    "avro": COMMON | NESTED | FURTHER,
    "csv": COMMON | FURTHER,
    "iceberg": COMMON | NESTED,
}

DELTAS = {"id": "DELTA_BINARY_PACKED", "text": "DELTA_BYTE_ARRAY", "blob": "DELTA_LENGTH_BYTE_ARRAY", "wide": "BYTE_STREAM_SPLIT"}
STYLES = [
    {},
    {"data_page_version": "2.0", "write_page_index": True, "write_page_checksum": True},
    {"use_dictionary": False, "column_encoding": DELTAS, "store_decimal_as_integer": True},
    {"dictionary_pagesize_limit": 200, "use_compliant_nested_type": False},
]


def write_parquet(path, seed, count):
    """Writes a table in every type. Seeds in a row go through all codecs and encodings."""
    schema = schema_of(COLUMNS["parquet"] | FOREIGN)
    table = pa.Table.from_pylist(random_rows(seed, schema, count), schema)
    codec = ["none", "snappy", "gzip", "brotli", "lz4", "zstd"][seed % 6]
    sizes = {"row_group_size": random.Random(seed).choice([count // 7, count]), "data_page_size": 500, "write_batch_size": 50}
    pq.write_table(table, path, compression=codec, **sizes, **STYLES[(seed + seed // 12) % 4])


def write_spark_parquet(path, seed):
    """Writes the timestamps of 96 bits, and an empty row group."""
    schema = schema_of({"at": (pa.timestamp("ns"), "")})
    table = pa.Table.from_pylist(random_rows(seed, schema, 300), schema)
    with pq.ParquetWriter(path, schema, use_deprecated_int96_timestamps=True) as writer:
        for part in [table[:100], table[:0], table[100:]]:
            writer.write_table(part)


def write_large_parquet(path, seed, count):
    """Writes one row group with a column of 4,000 random bytes in each row."""
    rng = random.Random(seed)
    pq.write_table(pa.table({"id": range(count), "blob": [rng.randbytes(4000) for _ in range(count)]}), path)


def write_demanding_parquet(path, kind):
    """Writes a valid file that comes near a limit of the reader."""
    if kind == "prefixes":
        # The values of the one page have 600 MB together.
        table = pa.table({"a": [f"{'x' * 30_000}{row}" for row in range(20_000)]})
        pq.write_table(table, path, use_dictionary=False, column_encoding="DELTA_BYTE_ARRAY")
    elif kind == "dictionaries":
        column = pa.array([f"{row:05x}" for row in range(110_000)])
        pq.write_table(pa.table({f"c{number}": column for number in range(130)}), path)
    else:
        # DuckDB's pages have 100 MiB.
        columns = ", ".join(f"repeat('{name}', 2000) || range AS {name}" for name in "abc")
        duck().sql(f"SELECT {columns} FROM range(110000)").write_parquet(path)


def check_texts(rows, path):
    """Compares rows that have only text with what PyArrow reads, without holding them all."""
    expected = (row for batch in pq.ParquetFile(path).iter_batches(1000) for row in batch.to_pylist())
    with open(rows, encoding="utf-8") as file:
        assert all(json.loads(line) == row for line, row in zip(file, expected, strict=True))


def write_partitioned_parquet(folder):
    rows = {"id": [0, 1, 2, 3], "city": ["a/b=c", "50% é+", None, ""], "day": pa.array([0, -1, 1, None], pa.date32())}
    pq.write_to_dataset(pa.table(rows), folder, ["city", "day"])


def check_read(rows, path, columns=None):
    """Compares the typed rows in a file with what PyArrow reads."""
    table = pq.read_table(path, columns=columns)
    with open(rows, encoding="utf-8", newline="\n") as file:
        of = pa.struct(table.schema)
        check_same(path, lines(table.schema, rows_of(table)), [json.dumps(widened(of, json.loads(line))) for line in file])


def write_rows(path, kind, seed, count):
    """Writes typed rows with their fields in any order, and without some nulls. Returns their schema."""
    schema, rng = schema_of(COLUMNS[kind]), random.Random(seed)
    with open(path, "w", encoding="utf-8") as file:
        for line in lines(schema, random_rows(seed, schema, count)):
            fields = [(name, it) for name, it in json.loads(line).items() if it is not None or rng.random() < 0.5]
            if rng.random() < 0.3:
                rng.shuffle(fields)
            separators = rng.choice([(",", ":"), (" , ", " : ")])
            print(json.dumps(dict(fields), ensure_ascii=rng.random() < 0.5, separators=separators), file=file)
    return declared(COLUMNS[kind])


def check_table(what, table, kind, seed, count):
    """Compares some or all columns with the rows of `write_rows`."""
    full = schema_of(COLUMNS[kind])
    schema = pa.schema([field for field in full if field.name in table.column_names])
    # Readers have their own units of time.
    columns = [table[field.name] if pa.types.is_nested(field.type) else table[field.name].cast(field.type) for field in schema]
    found = rows_of(pa.table(columns, names=schema.names).sort_by("id"))
    check_same(what, lines(schema, random_rows(seed, full, count)), lines(schema, found))


def check_written(folder, kind, seed, count):
    """Compares Millrace's files with the rows of `write_rows`."""
    schema, paths = schema_of(COLUMNS[kind]), sorted(glob.glob(f"{folder}/part-*"))
    expected = lines(schema, random_rows(seed, schema, count))
    if kind == "parquet":
        table = pq.read_table(folder)
        assert table.schema.equals(schema), f"{table.schema}"
        check_table("PyArrow", table, kind, seed, count)
        query = duck().execute("SELECT * EXCLUDE (token, instant_ns) FROM read_parquet(?)", [paths])
        check_table("DuckDB", query.to_arrow_table(), kind, seed, count)
    elif kind == "avro":
        rows = [row for path in paths for row in fastavro.reader(io.BytesIO(content(path)))]
        check_same("fastavro", expected, lines(schema, sorted(rows, key=lambda row: row["id"])))
    else:
        texts = [pa.input_stream(path).read().decode() for path in paths]
        rows = sorted((row for text in texts for row in csv.DictReader(io.StringIO(text, ""))), key=lambda row: int(row["id"]))
        numbers = {"id", "flag", "number", "big", "single", "wide", "tiny", "small"}

        def parsed(name, text):
            return json.loads(text) if name in numbers and text not in ["", "NaN", "Infinity", "-Infinity"] else text

        found = [widened(pa.struct(schema), {name: parsed(name, text) for name, text in row.items()}) for row in rows]
        expected = [{name: "" if it is None else it for name, it in json.loads(line).items()} for line in expected]
        check_same("csv", list(map(json.dumps, expected)), list(map(json.dumps, found)))
    return len(paths)


def content(path):
    with open(path, "rb") as file:
        return file.read()


def rewrite_avro(source, target, codec):
    """Writes the values of a file again with fastavro, in small blocks."""
    reader = fastavro.reader(io.BytesIO(content(source)))
    with open(target, "wb") as file:
        fastavro.writer(file, reader.writer_schema, reader, codec=codec, sync_interval=3000)


def check_rows(rows, kind, seed, count):
    """Compares the typed rows in a file with those of `write_rows`."""
    schema = schema_of(COLUMNS[kind])
    with open(rows, encoding="utf-8", newline="\n") as file:
        found = [json.dumps(widened(pa.struct(schema), json.loads(line))) for line in file]
    check_same(rows, lines(schema, random_rows(seed, schema, count)), found)


def read_partitioned(folder):
    query = "SELECT id, city, at_hour FROM read_parquet(?, hive_partitioning = true) ORDER BY id"
    by_duckdb = [list(row) for row in duck().execute(query, [f"{folder}/**/*.parquet"]).fetchall()]
    table = pq.read_table(folder, partitioning=pa.dataset.partitioning(flavor="hive")).sort_by("id")
    by_pyarrow = [[row["id"], row["city"], row["at_hour"]] for row in table.to_pylist()]
    assert by_duckdb == by_pyarrow, (by_duckdb, by_pyarrow)
    return by_pyarrow


def compress(path):
    with open(f"{path}.gz", "wb") as file:
        file.write(gzip.compress(content(path), 1))
    with open(f"{path}.zst", "wb") as file:
        file.write(pa.compress(content(path), "zstd", asbytes=True))


def write_long_symbols(path):
    """Writes 70 kB that stand for 1 GB."""
    items = {"type": "enum", "name": "long_one", "symbols": ["a" * 50_000]}
    schema = {"type": "record", "name": "row", "fields": [{"name": "v", "type": {"type": "array", "items": items}}]}
    with open(path, "wb") as file:
        fastavro.writer(file, schema, [{"v": items["symbols"] * 20_000}])
