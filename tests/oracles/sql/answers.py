"""Final tables in the form of Oracle.java, and how two of them differ."""

import json
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from decimal import Decimal

ROWS_SHOWN = 3


def text_of(value: object, has_scale: bool = True) -> str:
    if isinstance(value, list | tuple):
        return f"[{','.join(text_of(each, has_scale) for each in value)}]"
    if isinstance(value, Decimal):
        return format(value if has_scale else value.normalize(), "f")
    return json.dumps(value, ensure_ascii=False, default=str)


@dataclass(frozen=True)
class Answer:
    # Names and types; None from an engine whose types are not Flink's.
    columns: str | None = None
    rows: list[str] = field(default_factory=list)
    error: str | None = None

    @staticmethod
    def of(columns: str | None, rows: Iterable[object]) -> "Answer":
        return Answer(columns, sorted(map(text_of, rows)))

    @staticmethod
    def parse(text: str) -> "Answer":
        if not text.startswith("-- "):
            return Answer(error=text.removeprefix("error: ").strip() or "no output")
        head, *rows = text.splitlines()
        return Answer(head.removeprefix("-- "), rows)

    @staticmethod
    def from_client(text: str) -> "Answer":
        """Reads the output of `millrace sql --json`."""
        table = json.loads(text, parse_float=Decimal)
        return Answer.of(", ".join(f"{column['name']} {column['type']}" for column in table["columns"]), table["rows"])

    def __str__(self) -> str:
        return f"error: {self.error}\n" if self.error else "\n".join([f"-- {self.columns or 'any types'}", *self.rows, ""])


def difference(expected: Answer, actual: Answer) -> str | None:
    if error := actual.error or expected.error:
        return f"error: {error.splitlines()[0]}"
    missing = Counter(expected.rows) - Counter(actual.rows)
    extra = Counter(actual.rows) - Counter(expected.rows)
    if expected.columns is None:
        wanted, found = (
            Counter(text_of(json.loads(row, parse_float=Decimal), has_scale=False) for row in rows.elements())
            for rows in (missing, extra)
        )
        missing = wanted - found
        extra = found - wanted
    elif expected.columns != actual.columns:
        return f"types: expected {expected.columns}; got {actual.columns}"
    if not missing and not extra:
        return None
    lacks, adds = (" ".join([str(rows.total()), *sorted(rows)[:ROWS_SHOWN]]) for rows in (missing, extra))
    return f"rows: of {len(expected.rows)}, missing {lacks}; unexpected {adds}"
