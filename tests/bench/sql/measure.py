"""Measures SQL beside DuckDB and Apache Flink, by the processor time of the whole process.

Usage: just bench-sql [OPTIONS] [QUERY...]

The parts:
  files     JSON, CSV or Parquet in a file -> filter, reshape, window or join -> JSON lines in a file
  untidy    the jobs on JSON, with spaces, escapes, nested and missing fields, and keys in random order
  everyday  queries with strings, casts, JSON paths, deduplication, OVER, top-N, outer and interval joins, and other outputs
  deployed  twelve of those with ten times the input and a checkpoint every second; only if it is named
  topics    the four jobs on JSON, from Kafka to Kafka; needs Maven
  state     GROUP BY and a join over up to a million scattered keys
  shapes    queries whose cost per row must not depend on the size of a group, at one size and at ten times that size
  growth    the same for every aggregate function, in every kind of aggregation
  subtasks  the jobs on files with one subtask and with two, by the clock
  calls     a user-defined function that adds one, in Python and in JavaScript
  delay     the time to a query's first row, and from a single row to its result
  nexmark   the suite's q0 to q22
  large     its queries with state, with ten times the events; only if it is named

In Nexmark, the engines warm up, and take turns in running a query with a quarter of the events and with all of them.
A rate is the difference in events, divided by the median difference in time. So starting a job, planning, compiling and warming
up count for neither engine. Making the events counts for both.
"""

import argparse
import shutil
import sys
import tempfile
from contextlib import ExitStack, closing
from dataclasses import replace
from pathlib import Path
from statistics import geometric_mean, median

sys.path.append(str(Path(__file__).resolve().parents[2] / "oracles/sql"))

import calls
import delay
from aggregates import FUNCTIONS
from check import check
from engines import Flink, Millrace, call
from jobs import OTHER, Jobs
from subjects import standalone
from suite import HERE, QUERIES, Query, variables

ROOT = HERE.parents[2]
WORK = ROOT / "target/sql-nexmark"
# Events in a second of event time, the default of the suite's generator. Even the shortest run closes windows.
RATE = 10_000
# Flink's processor time is counted in hundredths of a second.
DIFFERENCE_S_MIN = 0.1
# On a shared machine, one round can be off by half.
ROUNDS = 3
PARTS = ["files", "untidy", "everyday", "topics", "state", "shapes", "growth", "subtasks", "calls", "delay", "nexmark"]
LONG_PARTS = ["deployed", "large"]
STATELESS = {"q0", "q1", "q2", "q10", "q13", "q14", "q21", "q22"}


def rates_of(engines: list[Flink | Millrace | None], query: Query, folder: Path, events: int, turns: int) -> list[float | None]:
    def seconds(engine: Flink | Millrace, count: int) -> float:
        values = variables(folder, count, RATE)
        shutil.rmtree(values["output"], ignore_errors=True)
        return engine.seconds(query, values)

    for engine in filter(None, engines):
        seconds(engine, events // 4)
    rounds = [
        [seconds(engine, events) - seconds(engine, events // 4) if engine else 0 for engine in engines] for _ in range(turns)
    ]
    differences = map(median, zip(*rounds, strict=True))
    return [(events - events // 4) / each if each >= DIFFERENCE_S_MIN else None for each in differences]


def measure(rival: Flink | Millrace | None, millrace: Millrace | None, queries: list[Query], folder: Path, rounds: int) -> None:
    rival_name = OTHER if isinstance(rival, Millrace) else "Flink"
    print(f"\n| query | events | {rival_name} | Millrace | ratio |\n| --- | ---: | ---: | ---: | ---: |")
    ratios = {}
    failures = []
    for query in queries:
        count = query.events
        engines = [rival if query.runs_on_flink or isinstance(rival, Millrace) else None, millrace]
        try:
            rates = rates_of(engines, query, folder, count, rounds)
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
        print(f"\nGeometric mean of {len(ratios)} ratios: {geometric_mean(ratios.values()):.2f}. Below 1: {below}.")
    if failures:
        sys.exit("\n".join(failures))


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("queries", nargs="*", metavar="QUERY", help="q0 to q22; by default all")
    parser.add_argument(
        "--part", action="append", choices=PARTS + LONG_PARTS, help="by default all but the long ones, unless a query is named"
    )
    parser.add_argument("--case", action="append", default=[], help="limits the parts everyday and deployed")
    parser.add_argument("--function", action="append", default=[], choices=FUNCTIONS, help="limits the part growth")
    parser.add_argument("--rounds", type=int, default=ROUNDS)
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--check", action="store_true", help="compare the final rows of a short run instead")
    mode.add_argument("--engine", choices=["flink", "millrace"], help="measure only this one")
    mode.add_argument("--against", type=Path, metavar="BINARY", help="compare with another binary instead of Flink")
    parser.add_argument("--events", type=int, help="by default, each query has its own number")
    parser.add_argument("--millrace", type=Path, default=ROOT / "target/release/millrace", help="the binary of the cluster")
    parser.add_argument("--builder", type=Path, help="another binary that builds the bundles")
    parser.add_argument("--flink-option", action="append", default=[], metavar="KEY=VALUE")
    parser.add_argument("--port", type=int, default=23300, help="the first of 31 ports on 127.0.0.1")
    options = parser.parse_args()
    if unknown := set(options.queries) - set(QUERIES):
        parser.error(f"there is no query {min(unknown)}; choose from q0 to q22")
    options.part = options.part or (["nexmark"] if options.queries or options.check or options.engine == "flink" else PARTS)
    return options


def measure_jobs(jobs: Jobs, parts: list[str], functions: list[str], cases: list[str]) -> None:
    if "files" in parts:
        jobs.files()
    if "untidy" in parts:
        jobs.untidy()
    if "everyday" in parts:
        jobs.everyday(cases, is_deployed=False)
    if "deployed" in parts:
        jobs.everyday(cases, is_deployed=True)
    if "topics" in parts:
        jobs.topics(ROOT / "target/release/millrace-test-server")
    if "state" in parts:
        jobs.state()
    if "shapes" in parts:
        jobs.shapes()
    if "growth" in parts:
        jobs.growth(functions)
    if "subtasks" in parts:
        jobs.subtasks()


def main() -> None:
    options = parse_options()
    queries = [QUERIES[name] for name in options.queries or QUERIES]
    WORK.mkdir(parents=True, exist_ok=True)
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=WORK)))
        flink = None
        millrace = None
        other = None
        if options.engine != "flink":
            checkpoints = f"-Dexecution.checkpointing.dir={(folder / 'checkpoints').as_uri()}"
            cluster = stack.enter_context(
                standalone(options.millrace, folder / "cluster", "--slots=2", checkpoints, port=options.port)
            )
            millrace = Millrace(WORK, cluster, (options.builder or options.millrace).resolve())
        if options.against:
            checkpoints = f"-Dexecution.checkpointing.dir={(folder / 'other-checkpoints').as_uri()}"
            cluster = stack.enter_context(standalone(options.against, folder / "other-cluster", "--slots=2", checkpoints))
            # Its bundles contain its own SQL runtime.
            (WORK / "other").mkdir(exist_ok=True)
            other = Millrace(WORK / "other", cluster, options.against.resolve())
        elif options.engine != "millrace":
            if "topics" in options.part:
                copy = ["dependency:copy-dependencies", f"-DoutputDirectory={folder / 'flink'}"]
                call("mvn", "--batch-mode", "--quiet", *copy, folder=HERE.parent / "flink")
            settings = dict(option.split("=", 1) for option in options.flink_option)
            flink = stack.enter_context(closing(Flink(folder / "flink", options.port + 1, settings, not options.check)))
        if options.check and flink and millrace:
            sys.exit(not check(flink, millrace, queries, folder, options.events))
        if millrace and "delay" in options.part:
            delay.measure(millrace.cluster)
        if millrace and "calls" in options.part:
            calls.measure(millrace, folder, options.rounds)
        if millrace and set(options.part) - {"calls", "delay", "nexmark", "large"}:
            measure_jobs(Jobs(millrace, other, flink, folder, options.rounds), options.part, options.function, options.case)
        queries = [replace(query, events=options.events or query.events) for query in queries]
        if "nexmark" in options.part:
            measure(other or flink, millrace, queries, folder, options.rounds)
        if "large" in options.part:
            large = [replace(query, events=10 * query.events) for query in queries if query.name not in STATELESS]
            measure(other or flink, millrace, large, folder, options.rounds)


if __name__ == "__main__":
    main()
