"""Measures the cost per row of a query whose user-defined function adds one, beside the same query with `+ 1`."""

from dataclasses import dataclass
from pathlib import Path
from statistics import median

from engines import Millrace, call

ROWS = 2_000_000

PYTHON = """from millrace import application

@application
def functions(env, args):
    env.scalar_function("add_one", lambda n: n + 1)
"""
JAVASCRIPT = """import { application } from "millrace";

export const functions = application((env) => env.scalarFunction("addOne", (n) => n + 1n));
"""


@dataclass(frozen=True)
class Function:
    file: str
    name: str
    source: str


FUNCTIONS = {
    "built in": None,
    "Python": Function("adding.py", "adding.add_one", PYTHON),
    "JavaScript": Function("adding.js", "adding.addOne", JAVASCRIPT),
}


def seconds(millrace: Millrace, folder: Path, function: Function | None, rows: int) -> float:
    """Returns the processor time of the query, and checks its result."""
    script = f"""CREATE TABLE numbers (i BIGINT) WITH ('connector' = 'datagen', 'rows-per-second' = '1000000000',
        'fields.i.kind' = 'sequence', 'fields.i.start' = '0', 'fields.i.end' = '{rows - 1}');"""
    expression = "i + 1"
    options = []
    if function:
        (folder / function.file).write_text(function.source)
        script += f"CREATE FUNCTION add_one(n BIGINT) RETURNS BIGINT AS '{function.name}';"
        expression = "add_one(i)"
        options = ["--functions", str(folder / function.file)]

    file = folder / "calls.sql"
    file.write_text(f"{script} SELECT SUM({expression}) FROM numbers;")
    before = millrace.processor_seconds()
    output = millrace.cluster.call("sql", "--json", "-p", "1", "-f", file, *options)
    spent = millrace.processor_seconds() - before

    if str(rows * (rows + 1) // 2) not in output:
        raise RuntimeError(f"the sum of {rows} rows is wrong: {output[-500:]}")
    return spent


def nanoseconds_per_row(millrace: Millrace, folder: Path, function: Function | None, rows: int) -> float:
    """Subtracts a run with one row, which has the costs of uploading the function and starting the job."""
    return (seconds(millrace, folder, function, rows) - seconds(millrace, folder, function, 1)) * 1e9 / rows


def measure(millrace: Millrace, folder: Path, rounds: int) -> None:
    call(millrace.cluster.binary, "runtimes", "build")

    print("\n| adding one | ns a row |\n| --- | ---: |")
    for language, function in FUNCTIONS.items():
        # The first run compiles the language's runtime.
        seconds(millrace, folder, function, 1)
        cost = median(nanoseconds_per_row(millrace, folder, function, ROWS) for _ in range(rounds))
        print(f"| {language} | {cost:,.0f} |", flush=True)
