"""Runs the commands of docs/sql/tutorial.md, and compares the tables that they print with those on the page."""

import functools
import re

from clients import BINARY, Kafka, Postgres, Sql
from services import ROOT, run, until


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
