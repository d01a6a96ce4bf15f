#!/usr/bin/env python3
"""Runs each query in cases/ on a temporary PostgreSQL 15 server, and writes the answer below the query.

Requires psycopg. Set POSTGRES_BIN if the server's programs are not where Debian installs them.
"""

import contextlib
import json
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psycopg

HERE = Path(__file__).parent
PROGRAMS = Path(os.environ.get("POSTGRES_BIN", "/usr/lib/postgresql/15/bin"))
ANSWER_PREFIX = "--> "

# The same tables as in support.rs.
TABLES = {
    "orders": "id int PRIMARY KEY, customer int, item text, quantity int2, price numeric(6, 2), placed timestamptz, tags text[]",
    "customers": "region text, customer int, name text, PRIMARY KEY (region, customer)",
    "samples": "flag bool, big int8, single real, wide float8, day date, clock time, stamp timestamp",
}


@contextlib.contextmanager
def temporary_server() -> Iterator[Any]:
    # PostgreSQL refuses to run as root.
    user = "postgres" if os.geteuid() == 0 else None

    with tempfile.TemporaryDirectory() as directory:
        if user:
            shutil.chown(directory, user)

        def run(program: str, *arguments: str) -> None:
            command = [str(PROGRAMS / program), "-D", directory, *arguments]
            subprocess.run(command, user=user, cwd=directory, check=True, stdout=subprocess.DEVNULL)

        run("initdb", "--username=postgres", "--auth=trust", "--locale=C.UTF-8", "--no-sync")
        run("pg_ctl", "start", "-o", f"-c listen_addresses= -k {directory}")
        try:
            with psycopg.connect(host=directory, user="postgres", autocommit=True) as connection:
                yield connection
        finally:
            run("pg_ctl", "stop", "--mode=immediate")


def compact(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def answer(connection: Any, query: str) -> list[str]:
    """Returns the lines that recorded.rs expects of the engine."""
    is_binary = query.endswith("-- binary")
    has_parameters = re.search(r"\$\d", query)

    if has_parameters:
        result = connection.pgconn.prepare(b"", query.encode())
        if result.status != psycopg.pq.ExecStatus.FATAL_ERROR:
            result = connection.pgconn.describe_prepared(b"")
    else:
        result = connection.pgconn.exec_params(query.encode(), [], result_format=int(is_binary))

    if result.status == psycopg.pq.ExecStatus.FATAL_ERROR:
        return [f"error {result.error_field(psycopg.pq.DiagnosticField.SQLSTATE).decode()}"]

    fields = range(result.nfields)
    columns = "columns " + compact([[result.fname(field).decode(), result.ftype(field), result.fmod(field)] for field in fields])
    if has_parameters:
        return [columns, "parameters " + compact([result.param_type(index) for index in range(result.nparams)])]

    def cell(value: bytes | None) -> str | None:
        if value is None:
            return None
        return value.hex() if is_binary else value.decode()

    rows = [compact([cell(result.get_value(row, field)) for field in fields]) for row in range(result.ntuples)]
    if not query.endswith("-- ordered"):
        rows.sort()
    return [columns, *rows]


def main() -> None:
    with temporary_server() as connection:
        connection.execute("SET TIME ZONE 'Europe/Berlin'")
        for name, columns in TABLES.items():
            connection.execute(f"CREATE TABLE {name} ({columns})")
            for row in (HERE / "tables" / f"{name}.jsonl").read_text().splitlines():
                connection.execute(f"INSERT INTO {name} SELECT * FROM json_populate_record(NULL::{name}, %s)", [row])

        for file in (HERE / "cases").glob("*.sql"):
            lines = []
            for line in file.read_text().splitlines():
                if not line or line.startswith(ANSWER_PREFIX):
                    continue
                lines.append(line)
                if not line.startswith("--"):
                    lines += [ANSWER_PREFIX + part for part in answer(connection, line)]
                    lines.append("")
            file.write_text("\n".join(lines))


if __name__ == "__main__":
    main()
