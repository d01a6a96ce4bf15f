"""A random query with its tables. The seed says everything about it."""

import hashlib
import re
from dataclasses import dataclass
from pathlib import Path

from relations import Relations
from streaming import Streaming
from tables import Table, table

NEWEST = """CREATE VIEW newest AS SELECT k, v, n, d, s, b, dt, id, ts
FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY k ORDER BY ts DESC) AS place FROM history) WHERE place = 1;
"""


@dataclass(frozen=True)
class Case:
    seed: int
    script: str
    tables: list[Table]
    for_duckdb: str | None

    @property
    def name(self) -> str:
        return f"{'plain' if self.for_duckdb else 'timed'}-{self.seed}"

    def digest(self) -> str:
        return hashlib.sha256("\0".join([self.script, *(table.content for table in self.tables)]).encode()).hexdigest()[:32]

    def write(self, parent: Path) -> Path:
        """Writes a folder with the script and its data, and returns the script's path."""
        folder = parent / self.name
        folder.mkdir(parents=True, exist_ok=True)
        for each in self.tables:
            (folder / each.file).write_text(each.content)
        (folder / "query.sql").write_text(self.script)
        return folder / "query.sql"


def generate(seed: int, is_timed: bool) -> Case:
    generator = (Streaming if is_timed else Relations)(seed, is_duckdb=False)
    query = generator.statement()
    query = NEWEST * ("newest" in query) + query
    names = sorted(set(re.findall(r"\b(t[123]|e[12]|big|flood|versions|history|nests)\b", query)))
    tables = [table(generator.data_set, name) for name in names]
    script = "".join(each.declaration() for each in tables) + f"\n{query};\n"
    return Case(seed, script, tables, None if is_timed else Relations(seed, is_duckdb=True).statement())
