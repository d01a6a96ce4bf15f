"""Compares the rows that Millrace and PyArrow read and write per processor second, on `flights` with Snappy.

`just bench connectors` builds the example `parquet_rate`, and runs this from the root of the repository.
"""

import glob
import subprocess
import tempfile
import time

import pyarrow as pa
import pyarrow.csv
import pyarrow.parquet as pq

TURNS = 5
ROUNDS = 5
# The limits that the binary gives its allocator.
HEAP = {"MALLOC_MMAP_THRESHOLD_": str(256 * 1024), "MALLOC_TRIM_THRESHOLD_": str(4 * 1024 * 1024)}
TYPES = {pa.int64(): "BIGINT", pa.string(): "STRING", pa.timestamp("ms", "UTC"): "TIMESTAMP_LTZ(3)"}


def fastest(work):
    def once():
        began = time.process_time()
        work()
        return time.process_time() - began

    return min(once() for _ in range(ROUNDS))


with tempfile.TemporaryDirectory() as folder:
    path = f"{folder}/flights.parquet"
    pq.write_table(pyarrow.csv.read_csv("data/flights.csv"), path)
    table = pq.read_table(path)
    schema = ", ".join(f"{field.name} {TYPES[field.type]}" for field in table.schema)
    theirs, ours = [], []
    # Taking turns gives both the same share of a machine's slow minutes.
    for turn in range(TURNS):
        theirs.append(
            [fastest(lambda: pq.read_table(path, use_threads=False)), fastest(lambda: pq.write_table(table, f"{folder}/again"))]
        )
        printed = subprocess.check_output(["target/release/examples/parquet_rate", path, schema, f"{folder}/{turn}"], env=HEAP)
        ours.append([float(seconds) for seconds in printed.split()])
    assert pq.read_table(glob.glob(f"{folder}/0/part-*")[0]).equals(table)
    for what, our, their in zip(["read", "write"], map(min, *ours), map(min, *theirs)):
        print(f"{what}: Millrace {len(table) / our:,.0f} rows/s, PyArrow {len(table) / their:,.0f} rows/s, {their / our:.0%}")
