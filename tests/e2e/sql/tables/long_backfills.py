"""Backfills with more input than memory, and backfills in an SDK. `just acceptance backfills` runs them."""

import random
import shutil
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from clients import BINARY, Sql, standalone, table
from services import ROOT, SEED, run, until
from test_backfills import START, committed, expected_windows, sales, upload

DAYS = 150
USERS = 2_000
# The open windows of all days and users take more than this.
MEMORY = ["-Dstate.backend.hashmap.memory-per-task=16mb", "-Dstate.backend.disk.memory-per-task=8mb"]
NO_DISK = "-Dstate.backend.disk.disk-per-task=1mb"

APPLICATION = """
import { application, files, native, windows } from "millrace";

export const functions = application((env, args) => {
  const watching = args.has("watch") ? { "monitor-interval": "100 ms" } : {};
  const lines = env.read(native("file", { paths: args.inputs, ...watching }));
  const rows = lines.map((line) => line.split(","));
  (args.has("rebalance") ? rows.rebalance() : rows)
    .timestamps(([ts]) => Date.parse(`${ts.replace(" ", "T")}Z`), { outOfOrder: "1 h" })
    .keyBy(([, shop]) => Number(shop))
    .window(windows.tumbling("24 h"))
    .process((shop, all, context, { start }) => {
      context.emit({ day: 1 + (start - Date.UTC(2025, 0)) / 86400000, shop, n: all.length });
    })
    .write(files.writeJson(args.output));
});
"""


@pytest.fixture(scope="module")
def bundle(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Builds the application with the tools of the TypeScript example."""
    example = ROOT / "guest-examples/flights-ts"
    project: Path = tmp_path_factory.mktemp("project")
    for name in ["millrace.toml", "package.json"]:
        shutil.copy(example / name, project)
    (project / "node_modules").symlink_to(example / "node_modules")
    (project / "src").mkdir()
    (project / "src/app.ts").write_text(APPLICATION)

    run(BINARY, "build", project, "--output", project)
    return next(project.glob("*.mrb"))


@pytest.fixture
def no_disk(tmp_path: Path) -> Iterator[Sql]:
    with standalone(tmp_path, [f"--file-root={tmp_path}", *MEMORY, NO_DISK], {}) as address:
        yield Sql(address, tmp_path)


def count_visits(sql: Sql, days: range) -> None:
    """Counts each user's visits by day, from files that are read in the order of `days`."""
    directory = sql.folder / "visits"
    directory.mkdir(exist_ok=True)
    for position, day in enumerate(days):
        time = str(START + timedelta(days=day, hours=12))
        (directory / f"{position:03}.csv").write_text("".join(f"{time},{day:020}-{user}\n" for user in range(USERS)))

    visits = table(
        "visits", "ts TIMESTAMP(3), id STRING, WATERMARK FOR ts AS ts", f"connector=filesystem path={directory} format=csv"
    )
    script = f"""SET 'table.exec.state.cache-size' = '1 mb'; {visits}
        SELECT COUNT(*), SUM(n) FROM (
            SELECT COUNT(*) AS n FROM TUMBLE(TABLE visits, DESCRIPTOR(ts), INTERVAL '1' DAY) GROUP BY window_start, window_end, id)"""
    sql.parallelism = 1
    assert sql.rows(script) == [[DAYS * USERS, DAYS * USERS]]


def test_only_files_in_time_order_fit_in_memory(no_disk: Sql) -> None:
    count_visits(no_disk, range(DAYS))
    with pytest.raises(RuntimeError, match="disk-per-task"):
        count_visits(no_disk, range(DAYS, 0, -1))


@pytest.mark.parametrize("backend", ["hashmap", "disk"])
def test_files_in_reverse_order_keep_their_state_on_disk(tmp_path: Path, backend: str) -> None:
    with standalone(tmp_path, [f"--file-root={tmp_path}", *MEMORY, f"-Dstate.backend.type={backend}"], {}) as address:
        count_visits(Sql(address, tmp_path), range(DAYS, 0, -1))


def start(sql: Sql, bundle: Path, parallelism: int, flags: list[str]) -> None:
    options = ["-m", sql.address, "-d", "-p", str(parallelism), "-Dexecution.checkpointing.interval=200ms"]
    run(BINARY, "run", *options, bundle, "--", "--input", sql.folder / "sales", "--output", sql.folder / "days", *flags)


@pytest.mark.parametrize("flags", [[], ["--watch"]])
def test_one_key_may_have_more_ordered_records_than_fit_in_a_state_value(no_disk: Sql, bundle: Path, flags: list[str]) -> None:
    rows = [(START + timedelta(minutes=10 * number), 0) for number in range(40_000)]
    directory = no_disk.folder / "sales"
    directory.mkdir()
    for month in range(1, 11):
        lines = [f"{ts},{shop},{'x' * 1_000}\n" for ts, shop in rows if ts.month == month]
        (directory / f"{month:02}.csv").write_text("".join(lines))

    start(no_disk, bundle, 1, flags)
    is_closed = not flags
    expected = expected_windows([row for row in rows if is_closed or row[0].date() < rows[-1][0].date()])
    until(lambda: committed(no_disk.folder) == expected)


@pytest.mark.parametrize("flags", [[], ["--watch"], ["--rebalance"], ["--watch", "--rebalance"]])
def test_an_sdk_gets_all_windows_wherever_it_assigns_timestamps(sql: Sql, bundle: Path, flags: list[str]) -> None:
    rng = random.Random(SEED + len(flags))
    rows = sales(rng, 20_000)
    upload(rng, rows[:10_000], sql.folder / "sales", "csv")
    if "--watch" in flags:
        start(sql, bundle, 3, flags)
        until(lambda: bool(committed(sql.folder)))
    upload(rng, rows[10_000:], sql.folder / "sales", "csv")
    if "--watch" not in flags:
        start(sql, bundle, 3, flags)

    def closed_windows() -> list[Any]:
        # A rebalance distributes whole batches, so it takes several later files to advance every subtask's watermark.
        if "--watch" in flags:
            upload(rng, [(START + timedelta(days=364, hours=12), 0)], sql.folder / "sales", "csv")
        return committed(sql.folder)

    until(closed_windows, expected_windows(rows))
