"""Random tables with nulls, duplicates and skew, as files for the streaming engines and as final rows for DuckDB."""

import json
from dataclasses import dataclass
from datetime import date, datetime, timedelta
from functools import lru_cache
from random import Random

Row = dict[str, object]

COLUMNS = {"k": "INT", "v": "INT", "n": "BIGINT", "d": "DECIMAL(8, 2)", "s": "STRING", "b": "BOOLEAN", "dt": "DATE"}
WORDS = ["a", "b", "ab", "", "B", "abc", "a b", "ba", "köln", "千代", "a_c", "a text that is longer than sixteen bytes"]
LARGE_ROWS = 2500
# An event is overtaken by less than the watermark's delay, so none is late.
DISORDER_S = 4
WATERMARK = "WATERMARK FOR ts AS ts - INTERVAL '5' SECOND"


@dataclass(frozen=True)
class Table:
    name: str
    schema: str
    format: str
    content: str
    final_rows: list[Row]

    @property
    def file(self) -> str:
        return f"{self.name}.{'csv' if self.format == 'csv' else 'json'}"

    def declaration(self) -> str:
        nulls = ", 'csv.null-literal' = 'NULL'" if self.format == "csv" else ""
        options = f"'connector' = 'filesystem', 'path' = '{self.file}', 'format' = '{self.format}'{nulls}"
        return f"CREATE TABLE {self.name} ({self.schema})\nWITH ({options});\n"


def as_csv(rows: list[Row]) -> str:
    def field(value: object) -> str:
        return "NULL" if value is None else str(value).lower() if isinstance(value, bool) else str(value)

    return "".join(",".join(map(field, row.values())) + "\n" for row in rows)


def as_json(rows: list[Row]) -> str:
    return "".join(json.dumps(row, ensure_ascii=False) + "\n" for row in rows)


def schema(*more: str) -> str:
    return ", ".join([*(f"{name} {ty}" for name, ty in COLUMNS.items()), *more])


class Rows:
    """The distribution of one table's values."""

    def __init__(self, random: Random, is_large: bool) -> None:
        self.random = random
        self.nulls = random.choice([0, 0.1, 0.1, 0.25])
        self.hot = 0.9 if is_large else random.choice([0, 0, 0.4])
        self.spread = 2000 if is_large else 12

    def next(self) -> Row:
        random = self.random
        row: Row = {
            "k": 1 if random.random() < self.hot else random.randrange(5),
            "v": random.randint(-2, 9),
            "n": random.randint(-self.spread // 3, self.spread),
            "d": random.choice([random.randint(-4, 12) * 50, random.randint(-999, 1999)]) / 100,
            "s": WORDS[int(random.random() ** 2 * len(WORDS))],
            "b": random.random() < 0.6,
            "dt": str(date(2024, 2, 27) + timedelta(days=random.choice([0, 1, 2, 3, 4, 309, -58]))),
        }
        return {name: None if random.random() < self.nulls else value for name, value in row.items()}


def plain(random: Random, name: str, count: int) -> Table:
    """Returns a table of inserts, or one of inserts, updates and deletes."""
    source = Rows(random, count >= LARGE_ROWS)
    is_changing = random.random() < 0.5
    has_key = is_changing and random.random() < 0.4
    rows: list[Row] = []
    changes: list[Row] = []
    # Deletes at the end empty groups, and bring back rows that had left a top-N.
    operations = random.choices("cud", [4, 2, 1], k=count * 2) + ["d"] * (count // 5) if is_changing else ["c"] * count
    for number, operation in enumerate(operations):
        before = rows.pop(random.randrange(len(rows))) if rows and operation != "c" else None
        after: Row | None = None
        if before is None:
            after = dict(random.choice(rows)) if rows and random.random() < 0.15 else source.next()
            if has_key:
                after["n"] = number
        elif operation == "u":
            changed = [column for column in COLUMNS if random.random() < 0.4 and not (has_key and column == "n")]
            after = before | {column: value for column, value in source.next().items() if column in changed}
        if after:
            rows.append(after)
        changes.append({"before": before, "after": after, "op": operation if before else "c"})
    if not is_changing:
        return Table(name, schema(), "csv", as_csv(rows), rows)
    return Table(name, schema(*["PRIMARY KEY (n) NOT ENFORCED"] * has_key), "debezium-json", as_json(changes), rows)


def timed_rows(random: Random, count: int, steps_ms: list[int]) -> list[Row]:
    """Returns rows in disorder. No two have the same time, and many are on the edge of a window."""
    source = Rows(random, count >= LARGE_ROWS)
    arrivals = []
    elapsed_ms = 0
    for number in range(count):
        elapsed_ms += random.choice(steps_ms)
        time = datetime(2025, 3, 31, 23, 59) + timedelta(milliseconds=elapsed_ms - (random.random() < 0.1))
        row = source.next() | {"id": number, "ts": time.isoformat(" ", "milliseconds")}
        arrivals.append((elapsed_ms + random.randrange(DISORDER_S * 1000), number, row))
    return [row for _, _, row in sorted(arrivals)]


def events(random: Random, name: str, count: int, steps_ms: list[int]) -> Table:
    rows = timed_rows(random, count, steps_ms)
    return Table(name, schema("id INT", "ts TIMESTAMP(3)", WATERMARK), "csv", as_csv(rows), rows)


def versions(random: Random) -> Table:
    rows = [row for row in timed_rows(random, 25, [1000, 3000, 10000]) if row["k"] is not None]
    return Table(
        "versions", schema("id INT", "ts TIMESTAMP(3)", WATERMARK, "PRIMARY KEY (k) NOT ENFORCED"), "csv", as_csv(rows), rows
    )


def history(random: Random) -> Table:
    """The input of a versioned view. Flink would drop versions that are out of order, and join a null key with a null key."""
    rows = sorted(
        (row for row in timed_rows(random, 60, [500, 1000, 5000]) if row["k"] is not None), key=lambda row: str(row["ts"])
    )
    return Table("history", schema("id INT", "ts TIMESTAMP(3)", WATERMARK), "csv", as_csv(rows), rows)


def nested(random: Random) -> Table:
    source = Rows(random, False)
    rows = []
    for _ in range(20):
        parts = [source.next() for _ in range(random.randrange(4))]
        collections: Row = {
            "numbers": [part["v"] for part in parts],
            "pairs": [{"x": part["s"], "y": part["k"]} for part in parts],
            "counts": {part["s"] or "": part["v"] for part in parts},
        }
        rows.append(source.next() | {name: None if random.random() < 0.1 else value for name, value in collections.items()})
    columns = schema("numbers ARRAY<INT>", "pairs ARRAY<ROW<x STRING, y INT>>", "counts MAP<STRING, INT>")
    return Table("nests", columns, "json", as_json(rows), rows)


@lru_cache(maxsize=64)
def table(seed: int, name: str) -> Table:
    random = Random(f"{seed} {name}")
    match name:
        case "t1" | "t2":
            return plain(random, name, random.randint(12, 40))
        case "t3":
            return plain(random, name, random.choice([1, 3, 8, 15]))
        case "big":
            return plain(random, name, LARGE_ROWS)
        case "e1" | "e2":
            return events(random, name, random.randint(60, 120), [500, 500, 1000, 1000, 1000, 1000, 2000, 7000])
        case "flood":
            return events(random, name, LARGE_ROWS, [2, 4, 10, 20])
        case "versions":
            return versions(random)
        case "history":
            return history(random)
        case "nests":
            return nested(random)
    raise ValueError(f"there is no table {name}")
