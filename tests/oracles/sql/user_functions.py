"""Calls functions in four languages from one query, on inserts, updates and deletes, and kills the cluster half-way."""

import argparse
import itertools
import json
import random
import struct
import subprocess
import tempfile
import time
from base64 import b64encode
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from decimal import Decimal
from pathlib import Path
from typing import Any
from urllib.error import HTTPError
from urllib.request import urlopen

from subjects import CLIENT_TIMEOUT_S, Cluster, standalone

HERE = Path(__file__).resolve().parent
LANGUAGES = ("rs", "py", "ts", "go")
CHANGES_PER_ROUND = 150
Row = dict[str, Any]

SAMPLE = """ROW<big BIGINT, price DECIMAL(38, 9), ratios ARRAY<DOUBLE>, label STRING, flag BOOLEAN, born DATE, clock TIME,
  nanos TIMESTAMP(9), instant TIMESTAMP_LTZ(6), blobs MAP<BIGINT, BYTES>>"""
FUNCTIONS = "".join(
    f"""CREATE FUNCTION {it}_step(s {SAMPLE}) RETURNS {SAMPLE} AS '{it}.step';
CREATE FUNCTION {it}_parse(s STRING) RETURNS INT AS '{it}.parse';
CREATE FUNCTION {it}_words(s STRING) RETURNS TABLE(word STRING, place INT) AS '{it}.words';
"""
    for it in LANGUAGES
)
QUERY = f"""SET 'execution.checkpointing.interval' = '1 s';
CREATE TABLE given (id INT, line STRING, s {SAMPLE}) WITH ('connector' = 'stream', 'stream' = 'in', 'format' = 'debezium-json');
CREATE TABLE made (id INT, s {SAMPLE}, words ARRAY<STRING>, places ARRAY<INT>)
  WITH ('connector' = 'stream', 'stream' = 'out', 'format' = 'debezium-json');
INSERT INTO made
SELECT id, rs_step(go_step(ts_step(py_step(rs_step(s))))), ARRAY[w1, w2, w3, w4], ARRAY[p1, p2, p3, p4] FROM given
LEFT JOIN LATERAL TABLE(rs_words(line)) AS a(w1, p1) ON TRUE
LEFT JOIN LATERAL TABLE(py_words(line)) AS b(w2, p2) ON TRUE
LEFT JOIN LATERAL TABLE(ts_words(line)) AS c(w3, p3) ON TRUE
LEFT JOIN LATERAL TABLE(go_words(line)) AS d(w4, p4) ON TRUE;
"""


def sample(rng: random.Random) -> Row:
    day = f"{rng.randint(1, 9999):04}-02-{rng.randint(1, 28):02}"
    clock = f"{rng.randrange(24):02}:59:{rng.randrange(60):02}"
    ratios = [None, "NaN", "-Infinity", -0.0, 5e-324, 1e17, struct.unpack("<d", rng.randbytes(7) + b"\x43")[0], rng.random()]
    return {
        "big": rng.choice([-(2**63), 2**53 - 2, 2**63 - 6, 0, rng.getrandbits(62)]),
        "price": rng.choice([None, "-0.000000001", f"{rng.randrange(10**29)}.{rng.randrange(10**8):08}1"]),
        "ratios": rng.sample(ratios, rng.randrange(5)),
        "label": "".join(rng.choices(['"', "\\", "\0", "\n", "é", "😀", "\ufdd0", "\u2028", ",9007199254740993", "]"], k=4)),
        "flag": rng.random() < 0.5,
        "born": day,
        "clock": clock,
        "nanos": f"{day} {clock}.{rng.randrange(10**8):08}1",
        "instant": f"{day} {clock}.{rng.randrange(10**5):05}1Z",
        "blobs": {str(rng.getrandbits(63)): rng.choice([None, b64encode(rng.randbytes(n)).decode()]) for n in range(3)},
    }


def changes(table: dict[int, Row], rng: random.Random) -> bytes:
    """Changes the table, and returns Debezium's records of that."""
    records = []
    for key in rng.choices(range(100), k=CHANGES_PER_ROUND):
        before = table.pop(key, None)
        if before is None or rng.random() < 0.8:
            line = " ".join(rng.choices(["to", "be", "größe"], k=rng.randrange(3)))
            table[key] = {"id": key, "line": line, "s": sample(rng) if rng.random() < 0.9 else None}
        records.append({"op": "c" if before is None else "u" if key in table else "d", "before": before, "after": table.get(key)})
    return "\n".join(map(json.dumps, records)).encode()


def expected(table: dict[int, Row]) -> Counter[str]:
    rows = []
    for key, row in table.items():
        stepped = row["s"] and {**row["s"], "big": row["s"]["big"] + 5}
        words: list[tuple[int | None, str | None]] = [*enumerate(row["line"].split())] or [(None, None)]
        for four in itertools.product(words, repeat=4):
            rows.append({"id": key, "s": stepped, "words": [word for _, word in four], "places": [place for place, _ in four]})
    return Counter(json.dumps(row, sort_keys=True) for row in rows)


def ask(cluster: Cluster, path: str, body: bytes | None = None) -> bytes:
    with urlopen(f"http://{cluster.address}/v1{path}", body, timeout=CLIENT_TIMEOUT_S) as response:
        return bytes(response.read())


def differences(cluster: Cluster, job: str, table: dict[int, Row]) -> str:
    failure = json.loads(ask(cluster, f"/jobs/{job}/exceptions")).get("root-exception")
    assert "function" not in (failure or ""), failure
    missing = expected(table)
    for line in ask(cluster, "/streams/out").splitlines():
        record = json.loads(line, parse_float=Decimal)
        for row, count in ((record.get("before"), 1), (record.get("after"), -1)):
            if row and row["s"] and row["s"]["price"]:
                row["s"]["price"] = f"{row['s']['price']:f}"
            if row:
                missing[json.dumps(row, sort_keys=True, default=float)] += count
    return "\n".join([f"{-count:+} {row}" for row, count in sorted(missing.items()) if count][:4])


def until_nothing(wrong: Callable[[], str]) -> None:
    deadline = time.monotonic() + CLIENT_TIMEOUT_S
    found = "the cluster refuses the requests"
    while found:
        assert time.monotonic() < deadline, found
        time.sleep(1)
        # The stream exists from the first checkpoint on.
        with suppress(HTTPError):
            found = wrong()


def check_failures(cluster: Cluster, script: Path, bundle: str) -> None:
    for language in LANGUAGES:
        for argument, message in (("x", "SQL function parse"), ("2147483648", f"'{language}.parse' does not fit")):
            script.write_text(f"{FUNCTIONS}SELECT {language}_parse('{argument}');")
            error = cluster.answer(script, 1, "--functions", bundle).error
            assert message in (error or ""), (language, argument, error)


def check(binary: Path, folder: Path, rng: random.Random) -> None:
    subprocess.run([binary, "build", HERE / "udfs", "--output", folder], check=True)
    bundle = str(folder / "udfs.mrb")
    script = folder / "query.sql"
    script.write_text(FUNCTIONS + QUERY)
    options = ("--slots", "3", "-D", f"taskmanager.sandbox.compile.wrapper={HERE.parents[1] / 'support/compile-once'}")
    table: dict[int, Row] = {}
    with standalone(binary, folder / "cluster", *options) as cluster:
        ask(cluster, "/streams/in", changes(table, rng))
        subprocess.run([binary, "sql", "-d", "-p", "2", "-m", cluster.address, "-f", script, "--functions", bundle], check=True)
        job = json.loads(ask(cluster, "/jobs"))["jobs"][0]["id"]
        until_nothing(lambda: differences(cluster, job, table))
        # The process is killed while these are on their way.
        ask(cluster, "/streams/in", changes(table, rng))
    with standalone(binary, folder / "cluster", *options) as cluster:
        until_nothing(lambda: differences(cluster, job, table))
        ask(cluster, "/streams/in", changes(table, rng))
        until_nothing(lambda: differences(cluster, job, table))
        assert json.loads(ask(cluster, f"/jobs/{job}/checkpoints"))["counts"]["restored"] > 0
        print(f"{expected(table).total()} rows are right after a kill", flush=True)
        check_failures(cluster, script, bundle)
    print("every failure names its function")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", type=Path, default=HERE.parents[2] / "target/debug/millrace")
    parser.add_argument("--seed", type=int, default=0)
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        check(arguments.binary.resolve(), Path(temporary), random.Random(arguments.seed))
