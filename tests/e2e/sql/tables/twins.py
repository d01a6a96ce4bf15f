"""The same seeded rows in stored tables and in PostgreSQL, and what each answers, byte for byte."""

import base64
import json
import random
from datetime import datetime, timedelta
from typing import Any

import psycopg
from clients import table
from services import until
from stored import Tenant

# Each column's type in Millrace and in PostgreSQL.
COLUMNS = {
    "id": ("INT", "int"),
    "k": ("SMALLINT", "smallint"),
    "v": ("INT", "int"),
    "n": ("BIGINT", "bigint"),
    "d": ("DECIMAL(12, 2)", "numeric(12, 2)"),
    "r": ("FLOAT", "real"),
    "f": ("DOUBLE", "float8"),
    "s": ("STRING", "text"),
    "b": ("BOOLEAN", "bool"),
    "dt": ("DATE", "date"),
    "ts": ("TIMESTAMP(6)", "timestamp"),
    "tz": ("TIMESTAMP_LTZ(3)", "timestamptz"),
    "tags": ("ARRAY<STRING>", "text[]"),
    "raw": ("BYTES", "bytea"),
}
# The numbers of rows, and the keys. The last table has more rows than a page, and than a sort keeps.
TABLES = {"orders": (60, "id"), "items": (25, "s, id"), "notes": (12, ""), "many": (3000, "id")}
WORDS = ["tea", "Tea", "", " a b ", "a_c", "100%", "köln", "ÄSS ß", "千代", 'q"\\,}]', "null", "12", "line\nend", "😀"]
# Clocks change at the first three, in Berlin and in New York.
MOMENTS = ["2026-03-29T01:00", "2026-10-25T01:00", "2026-11-01T06:00", "2024-02-29T00:00", "2027-01-01T00:00", "1969-12-31T23:00"]


def moment(rng: random.Random) -> datetime:
    distance = rng.choice([timedelta(minutes=30 * rng.randint(-5, 5)), timedelta(milliseconds=rng.randint(-(10**10), 10**10))])
    return datetime.fromisoformat(rng.choice(MOMENTS)) + distance


def random_row(rng: random.Random, number: int, key: str) -> dict[str, Any]:
    """Floats are multiples of an eighth, so that their sums do not depend on the order."""
    row = {
        "id": number,
        "k": rng.randint(-1, 3),
        "v": rng.randint(-20, 60),
        "n": rng.choice([rng.randint(-9, 9), rng.randint(-(10**11), 10**11)]),
        "d": f"{rng.choice([rng.randint(-6, 9) * 50, rng.randint(-(10**7), 10**8)]) / 100:.2f}",
        "r": rng.randint(-40, 90) / 8,
        "f": rng.randint(-4000, 9000) / 8,
        "s": rng.choice(WORDS),
        "b": rng.random() < 0.5,
        "dt": str(moment(rng).date()),
        "ts": str(moment(rng) + timedelta(microseconds=rng.choice([0, 0, 7]))),
        "tz": f"{moment(rng)}Z",
        "tags": rng.choices([*WORDS, None], k=rng.randrange(4)),
        "raw": rng.randbytes(rng.randrange(4)),
    }
    return {name: None if rng.random() < 0.12 and name not in ["id", *key.split(", ")] else it for name, it in row.items()}


def fill(tenant: Tenant, postgres: Any) -> None:
    rng = random.Random(0)
    for name, (count, key) in TABLES.items():
        rows = [random_row(rng, number, key) for number in range(count)]
        ours, theirs = (", ".join(f"{column} {types[side]}" for column, types in COLUMNS.items()) for side in (0, 1))
        postgres.execute(f"CREATE TABLE {name} ({theirs}{key and f', PRIMARY KEY ({key})'})")
        with postgres.cursor().copy(f"COPY {name} FROM STDIN") as copy:
            for row in rows:
                copy.write_row(list(row.values()))
        tenant.post(name, json.loads(json.dumps(rows, default=lambda raw: base64.b64encode(raw).decode())))
        source = table(f"in_{name}", ours, f"connector=stream stream={name} format=json scan.bounded.mode=latest-offset")
        tenant.run(
            f"{source} CREATE MATERIALIZED TABLE {name} {key and f'(PRIMARY KEY ({key}) NOT ENFORCED)'} AS TABLE in_{name}"
        )
    until(lambda: {tenant.table(name)["job"]["status"] for name in TABLES}, {"FINISHED"})
    # The key of a stored table may be null, and its description says so.
    postgres.execute("UPDATE pg_attribute SET attnotnull = false WHERE attrelid = ANY (%s::text[]::regclass[])", [list(TABLES)])


def answer(connection: Any, query: str, is_binary: bool) -> str | list[Any]:
    """Returns an error, or the columns and then the rows. Unless the query ends with `-- ordered`, they are sorted."""
    result = (
        connection.pgconn.exec_params(query.encode(), [], result_format=1)
        if is_binary
        else connection.pgconn.exec_(query.encode())
    )
    if result.status == psycopg.pq.ExecStatus.FATAL_ERROR:
        return f"{result.error_field(ord('C')).decode()} {result.error_field(ord('M')).decode()}"
    fields = range(result.nfields)
    rows = [[result.get_value(row, at) for at in fields] for row in range(result.ntuples)]
    columns = [(result.fname(at), result.ftype(at), result.fmod(at)) for at in fields]
    return [columns, *(rows if query.endswith("-- ordered") else sorted(rows, key=str)), result.command_status]


def difference(ours: str | list[Any], theirs: str | list[Any]) -> str:
    if isinstance(ours, str) or isinstance(theirs, str):
        return "" if ours[:2] == theirs[:2] else f"{ours!s:.200} instead of {theirs!s:.200}"
    return next((f"{own!s:.400} instead of {other!s:.400}" for own, other in zip(ours, theirs, strict=False) if own != other), "")
