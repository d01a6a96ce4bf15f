"""However rows are spread over files, and in whatever order those are read, windows have the rows that DuckDB finds."""

import json
import os
import random
from collections import defaultdict
from collections.abc import Callable
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any

import duckdb
import pyarrow
import pyarrow.parquet
import pytest
from clients import BINARY, Sql, standalone, table
from services import IS_LONG, SEED, run, until

Row = tuple[datetime, int]

START = datetime.fromisoformat("2025-01-01")
COLUMNS = "ts TIMESTAMP(3), shop BIGINT, WATERMARK FOR ts AS ts - INTERVAL '1' HOUR"
WINDOWS = """SELECT DAYOFYEAR(window_start), shop, COUNT(*) FROM TUMBLE(TABLE sales, DESCRIPTOR(ts), INTERVAL '1' DAY)
    GROUP BY window_start, window_end, shop"""
SEEDS = range(SEED, SEED + (20 if IS_LONG else 3))
# Readers preview the other files only if the input is large.
ROW_COUNTS = [2_000, 2_000, 120_000]
LAYOUTS: list[Callable[[Row], str]] = [
    lambda row: f"month={row[0].month}/sales",
    lambda row: f"shop-{row[1]}",
    lambda row: f"{row[0]:%b}/shop-{row[1] % 3}",
    # The only one whose names are in time order.
    lambda row: f"day-{row[0]:%j}",
]


def sales(rng: random.Random, count: int) -> list[Row]:
    """Returns the rows of a year, which are out of order by less than the watermark's delay."""
    seconds = sorted(rng.randrange(360 * 86_400) for _ in range(count))
    return [(START + timedelta(seconds=second + rng.randrange(3_000)), rng.randrange(7)) for second in seconds]


def columns_of(rows: list[Row]) -> Any:
    return pyarrow.table({"ts": [row[0] for row in rows], "shop": [row[1] for row in rows]})


def expected_windows(rows: list[Row]) -> list[Any]:
    windows = duckdb.from_arrow(columns_of(rows)).aggregate("dayofyear(ts), shop, count(*)").fetchall()
    return sorted(map(list, windows), key=str)


def upload(rng: random.Random, rows: list[Row], directory: Path, file_format: str, *, is_ordered: bool = False) -> None:
    """Spreads rows over files, which appear in the directory all at once."""
    layout = LAYOUTS[-1] if is_ordered else rng.choice(LAYOUTS)
    files: dict[str, list[Row]] = defaultdict(list)
    for row in rows:
        files[layout(row)].append(row)

    staging = directory.with_name("staging")
    has_random_names = rng.random() < 0.3 and not is_ordered
    for name in rng.sample(sorted(files), len(files)):
        path = staging / f"{rng.randbytes(8).hex() if has_random_names else name}.{file_format}"
        path.parent.mkdir(parents=True, exist_ok=True)
        if file_format == "parquet":
            pyarrow.parquet.write_table(columns_of(files[name]), path)
        elif file_format == "json":
            path.write_text("".join(f'{{"ts": "{ts}", "shop": {shop}}}\n' for ts, shop in files[name]))
        else:
            path.write_text("".join(f"{ts},{shop}\n" for ts, shop in files[name]))

    directory.mkdir(exist_ok=True)
    staging.rename(directory / rng.randbytes(8).hex())


def source(folder: Path, file_format: str, options: str = "") -> str:
    return table("sales", COLUMNS, f"connector=filesystem path={folder}/sales format={file_format} {options}")


def insert(folder: Path) -> str:
    options = f"connector=filesystem path={folder}/days format=json sink.rolling-policy.rollover-interval=1ms"
    return table("days", "d BIGINT, shop BIGINT, n BIGINT", options) + f"INSERT INTO days {WINDOWS}"


def committed(folder: Path) -> list[Any]:
    lines = [line for path in folder.glob("days/[!._]*") for line in path.read_text().splitlines()]
    return sorted((list(json.loads(line).values()) for line in lines), key=str)


def has_passed(folder: Path, day: int) -> bool:
    return any(window[0] >= day for window in committed(folder))


def checkpoints(sql: Sql, job: str) -> int:
    return int(json.loads(sql.rest(f"jobs/{job}/checkpoints"))["counts"]["completed"])


def await_checkpoint(sql: Sql) -> None:
    until(lambda: all(checkpoints(sql, job) > 0 for job in sql.jobs()))


@pytest.mark.parametrize("seed", SEEDS)
def test_a_finished_directory_gives_all_windows(sql: Sql, seed: int) -> None:
    rng = random.Random(seed)
    rows = sales(rng, ROW_COUNTS[seed % len(ROW_COUNTS)])
    file_format = rng.choice(["csv", "json", "parquet"])
    upload(rng, rows, sql.folder / "sales", file_format)

    alignment = "scan.watermark.alignment.group=all scan.watermark.alignment.max-drift=30d"
    options = rng.choice(["", "scan.watermark.idle-timeout=1min", f"{alignment} scan.watermark.alignment.update-interval=10ms"])
    sql.parallelism = rng.randint(1, 4)
    assert sql.rows(source(sql.folder, file_format, options) + WINDOWS) == expected_windows(rows)


@pytest.mark.parametrize("seed", SEEDS if IS_LONG else SEEDS[:1])
def test_a_watched_directory_closes_whole_windows_after_each_upload(sql: Sql, seed: int) -> None:
    rng = random.Random(seed)
    rows = sales(rng, ROW_COUNTS[seed % len(ROW_COUNTS)])
    file_format = rng.choice(["csv", "json", "parquet"])
    (sql.folder / "sales").mkdir()
    sql.parallelism = 4 - seed % 4
    sql.start(source(sql.folder, file_format, "source.monitor-interval=100ms") + insert(sql.folder))

    size = len(rows) // 4
    for start in range(0, len(rows), size):
        part = rows[start : start + size]
        # With ordered names, only a race between the subtasks could make rows late.
        upload(rng, part, sql.folder / "sales", file_format, is_ordered=seed % 2 == 0)
        until(partial(has_passed, sql.folder, (part[-1][0] - START).days - 3))

    # Only one subtask gets this file, and the others must not hold its watermark back.
    upload(rng, [(START + timedelta(days=364), 0)], sql.folder / "sales", file_format)
    until(partial(has_passed, sql.folder, (rows[-1][0] - START).days + 1))
    run(BINARY, "stop", "-m", sql.address, *sql.jobs(), "--savepoint-path", sql.folder / "savepoints")
    assert committed(sql.folder) == expected_windows(rows)


@pytest.mark.parametrize("seed", SEEDS[:8] if IS_LONG else SEEDS[:1])
def test_a_backfill_gives_all_windows_through_kills(tmp_path: Path, seed: int) -> None:
    rng = random.Random(seed)
    rows = sales(rng, max(ROW_COUNTS))
    upload(rng, rows, tmp_path / "sales", "csv")
    is_watched = seed % 2 == 1
    script = source(tmp_path, "csv", "source.monitor-interval=100ms" if is_watched else "") + insert(tmp_path)

    flags = [f"--file-root={tmp_path}"]
    with standalone(tmp_path, flags, {}) as address:
        sql = Sql(address, tmp_path, rng.randint(1, 4))
        sql.run(script, "-d", "-D", "execution.checkpointing.interval=20ms")
        await_checkpoint(sql)
    with standalone(tmp_path, flags, {}) as address:
        await_checkpoint(Sql(address, tmp_path))
    with standalone(tmp_path, flags, {}):
        if is_watched:
            upload(rng, [(START + timedelta(days=364), 0)], tmp_path / "sales", "csv")
        expected = expected_windows(rows)
        until(lambda: committed(tmp_path) == expected)


def test_batch_mode_needs_no_order_but_an_end(sql: Sql) -> None:
    rng = random.Random(SEED)
    rows = sales(rng, 40_000)
    (sql.folder / "sales").write_text("".join(f"{ts},{shop}\n" for ts, shop in reversed(rows)))

    batch = "SET 'execution.runtime-mode' = 'batch';"
    assert sql.rows(batch + source(sql.folder, "csv") + WINDOWS) == expected_windows(rows)
    with pytest.raises(RuntimeError, match="is unbounded"):
        sql.rows(batch + source(sql.folder, "csv", "source.monitor-interval=1s") + WINDOWS)


def test_a_file_that_was_just_written_is_read_with_the_older_ones(sql: Sql) -> None:
    directory = sql.folder / "sales"
    directory.mkdir()
    sql.start(source(sql.folder, "parquet", "source.monitor-interval=100ms") + insert(sql.folder))

    staging = sql.folder / "staging"
    staging.mkdir()
    pyarrow.parquet.write_table(columns_of([(START + timedelta(days=9), 0)]), staging / "old.parquet")
    os.utime(staging / "old.parquet", (0, 0))
    pyarrow.parquet.write_table(columns_of([(START, 0)]), staging / "new.parquet")
    staging.rename(directory / "upload")
    until(lambda: committed(sql.folder), [[1, 0, 1]])


def test_there_is_no_watermark_before_the_last_file(sql: Sql) -> None:
    upload(random.Random(SEED), [(START + timedelta(days=1), 0), (START, 0)], sql.folder / "sales", "csv", is_ordered=True)
    sql.parallelism = 1
    assert sql.rows(source(sql.folder, "csv") + "SELECT CURRENT_WATERMARK(ts) FROM sales") == [[None], [None]]
