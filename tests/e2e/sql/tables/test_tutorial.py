"""Runs the SQL tutorial and the manual's SQL examples, and compares their output with the pages.

An example is a `sql` block that is directly followed by a `text` block with its output. Examples in docs/sql can use the sample
tables of docs/sql/queries.md. Examples in docs/concepts are self-contained. All of them run on the shared cluster.
"""

import functools
import re
from pathlib import Path

import pytest
from clients import BINARY, Kafka, Postgres, Sql
from services import ROOT, run, until

SQL_PAGES = ROOT / "docs/sql"
CONCEPT_PAGES = ROOT / "docs/concepts"

# A block's content stops at its own fence, so that a block without output does not merge with the next example.
BLOCK_CONTENT = r"((?:(?!```).*\n)*)"
EXAMPLE = re.compile(rf"^```sql\n{BLOCK_CONTENT}```\n+```text\n{BLOCK_CONTENT}```", re.MULTILINE)


def examples(directory: Path) -> list[object]:
    """Returns the script and output of each example, named after its page and line."""
    found: list[object] = []
    for page in sorted(directory.glob("*.md")):
        text = page.read_text()
        for example in EXAMPLE.finditer(text):
            line = text.count("\n", 0, example.start()) + 1
            found.append(pytest.param(*example.groups(), id=f"{page.name}:{line}"))

    assert found, f"{directory} has no SQL examples"
    return found


def printed_output(sql: Sql, script: str, *flags: str | Path) -> str:
    """Runs a script as a reader would. Unlike `Sql.run`, this keeps the default parallelism."""
    file = sql.folder / "example.sql"
    file.write_text(script)
    return run(BINARY, "sql", "-m", sql.address, "-f", file, *flags)


@pytest.fixture
def sample_tables(sql: Sql) -> Path:
    """Creates the sample data with the manual's own commands, and returns the file that declares its tables."""
    [commands] = re.findall(rf"```sh\n{BLOCK_CONTENT}```", (SQL_PAGES / "queries.md").read_text())
    run("bash", "-ec", f"cd '{sql.folder}'\n{commands}")
    return sql.folder / "sample.sql"


@pytest.mark.parametrize(("script", "shown"), examples(SQL_PAGES))
def test_a_sql_example_prints_the_documented_output(sql: Sql, sample_tables: Path, script: str, shown: str) -> None:
    assert printed_output(sql, script, "-i", sample_tables) == shown


@pytest.mark.parametrize(("script", "shown"), examples(CONCEPT_PAGES))
def test_a_concept_example_prints_the_documented_output(sql: Sql, script: str, shown: str) -> None:
    assert printed_output(sql, script) == shown


def cells(text: str) -> list[list[str]]:
    return sorted(re.findall(r"[\w.:-]+", line) for line in text.splitlines() if re.search(r"\w +[|│] +\w", line))


def test_tutorial(sql: Sql, kafka: Kafka, postgres: Postgres) -> None:
    page = (
        (ROOT / "docs/sql/tutorial.md").read_text().replace("5432", str(postgres.port)).replace("localhost:9092", kafka.address)
    )
    exports = re.findall(r"^export .*", page, re.MULTILINE)
    prelude = [f"cd '{sql.folder}'", f"""millrace() {{ '{BINARY}' "$@" -m {sql.address}; }}""", *exports]

    def shell(commands: str) -> list[list[str]]:
        return cells(run("bash", "-ec", "\n".join([*prelude, commands])))

    steps = re.findall(r"```sh\n(.*?)```\n(?:\n```text\n(.*?)```)?", page, re.DOTALL)
    assert sum(bool(cells(shown)) for _, shown in steps) == page.count("```text") > 0
    for commands, shown in steps:
        if shown:
            until(functools.partial(shell, commands), cells(shown))
        else:
            shell(commands.replace("JOB", "".join(sql.jobs())))
