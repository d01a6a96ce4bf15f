"""Measures Nexmark's q0 to q22 in SQL on Millrace and on Apache Flink, in events per processor second.

Usage: just bench-sql [OPTIONS] [QUERY...]

After warming up, the engines take turns in running a query with a quarter of the events and with all of them, with checkpoints.
A rate is the difference in events, divided by the median difference in processor time of the whole process.
So starting a job, planning, compiling and warming up count for neither engine. Making the events counts for both.
"""

import argparse
import shutil
import sys
import tempfile
from contextlib import ExitStack, closing
from pathlib import Path
from statistics import geometric_mean, median

sys.path.append(str(Path(__file__).resolve().parents[2] / "oracles/sql"))

from check import check
from engines import Flink, Millrace
from subjects import standalone
from suite import HERE, QUERIES, Query, variables

ROOT = HERE.parents[2]
WORK = ROOT / "target/sql-nexmark"
# Events in a second of event time, the default of the suite's generator. Even the shortest run closes windows.
RATE = 10_000
# Processor time is counted in hundredths of a second.
DIFFERENCE_S_MIN = 0.1
# On a shared machine, one round can be off by half.
ROUNDS = 3


def rates_of(engines: list[Flink | Millrace | None], query: Query, folder: Path, events: int) -> list[float | None]:
    def seconds(engine: Flink | Millrace, count: int) -> float:
        values = variables(folder, count, RATE)
        shutil.rmtree(values["output"], ignore_errors=True)
        return engine.seconds(query, values)

    for engine in filter(None, engines):
        seconds(engine, events // 4)
    rounds = [
        [seconds(engine, events) - seconds(engine, events // 4) if engine else 0 for engine in engines] for _ in range(ROUNDS)
    ]
    differences = map(median, zip(*rounds, strict=True))
    return [(events - events // 4) / each if each >= DIFFERENCE_S_MIN else None for each in differences]


def measure(flink: Flink | None, millrace: Millrace | None, queries: list[Query], folder: Path, events: int | None) -> None:
    print("| query | events | Flink | Millrace | ratio |\n| --- | ---: | ---: | ---: | ---: |")
    ratios = {}
    failures = []
    for query in queries:
        count = events or query.events
        engines = [flink if query.runs_on_flink else None, millrace]
        try:
            rates = rates_of(engines, query, folder, count)
        except RuntimeError as error:
            failures.append(f"{query.name}: {error}")
            print(f"| {query.name} {query.about} | {count:,} | | | failed |", flush=True)
            continue
        cells = [
            f"{round(each, -3):,.0f}" if each else "too short" if engine else ""
            for engine, each in zip(engines, rates, strict=True)
        ]
        if rates[0] and rates[1]:
            ratios[query.name] = rates[1] / rates[0]
        cells.append(f"{ratios[query.name]:.2f}" if query.name in ratios else "")
        print(f"| {query.name} {query.about} | {count:,} | {' | '.join(cells)} |", flush=True)
    if ratios:
        below = ", ".join(name for name, ratio in ratios.items() if ratio < 1) or "none"
        print(f"\nGeometric mean of {len(ratios)} ratios: {geometric_mean(ratios.values()):.2f}. Below Flink: {below}.")
    if failures:
        sys.exit("\n".join(failures))


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("queries", nargs="*", metavar="QUERY", default=list(QUERIES), help="q0 to q22; by default all")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--check", action="store_true", help="compare the final rows of a short run instead")
    mode.add_argument("--engine", choices=["flink", "millrace"], help="measure only this one")
    parser.add_argument("--events", type=int, help="by default, each query has its own number")
    parser.add_argument("--millrace", type=Path, default=ROOT / "target/release/millrace", help="the binary of the cluster")
    parser.add_argument("--builder", type=Path, help="another binary that builds the bundles")
    parser.add_argument("--flink-option", action="append", default=[], metavar="KEY=VALUE")
    parser.add_argument("--port", type=int, default=23300, help="the first of 31 ports on 127.0.0.1")
    options = parser.parse_args()
    if unknown := set(options.queries) - set(QUERIES):
        parser.error(f"there is no query {min(unknown)}; choose from q0 to q22")
    return options


def main() -> None:
    options = parse_options()
    queries = [QUERIES[name] for name in options.queries]
    WORK.mkdir(parents=True, exist_ok=True)
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=WORK)))
        flink = None
        millrace = None
        if options.engine != "flink":
            checkpoints = f"-Dexecution.checkpointing.dir={(folder / 'checkpoints').as_uri()}"
            cluster = stack.enter_context(
                standalone(options.millrace, folder / "cluster", "--slots=1", checkpoints, port=options.port)
            )
            millrace = Millrace(WORK, cluster, (options.builder or options.millrace).resolve())
        if options.engine != "millrace":
            settings = dict(option.split("=", 1) for option in options.flink_option)
            flink = stack.enter_context(closing(Flink(folder / "flink", options.port + 1, settings, not options.check)))
        if options.check and flink and millrace:
            sys.exit(not check(flink, millrace, queries, folder, options.events))
        measure(flink, millrace, queries, folder, options.events)


if __name__ == "__main__":
    main()
