"""Runs seeded random queries on Millrace, and compares their final tables with DuckDB's or Flink's.

Usage: scripts/python tests/oracles/sql/compare.py [OPTIONS]

With --flink, types are compared too, and three queries in five use event time. Where Flink's rows differ from DuckDB's,
DuckDB's count: Flink has faults of its own. A query that no other engine answers is skipped. Each failure leaves a folder
with the script, its data, both answers and the command that repeats it.
"""

import argparse
import shlex
import shutil
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, closing
from dataclasses import replace
from itertools import groupby
from pathlib import Path

from answers import Answer, difference
from case import Case, generate
from references import CachedFlink, DuckDB
from subjects import Cluster, Native, Stored, standalone

ROOT = Path(__file__).resolve().parents[3]
WORK = ROOT / "target/sql-random"
SEEDS_PER_PROCESS = 10
PARALLELISM_MAX = 4
# More would mean that the generator or the other engine is broken.
USELESS_IN_A_ROW_MAX = 20
MESSAGE_LENGTH_MAX = 260
# Faults that are too rare to keep their kind of query out of the generator.
FLINK_FAULTS = {"timed-522": "a reluctant last variable takes another row while its match waits for an earlier one"}


def expectation(case: Case, duckdb: DuckDB, flink: CachedFlink | None) -> tuple[str, Answer]:
    """Returns the expected answer, and whose it is."""
    batch = duckdb.answer(case)
    if flink is None:
        return "DuckDB", batch
    stream = Answer(error=FLINK_FAULTS[case.name]) if case.name in FLINK_FAULTS else flink.answer(case)
    if stream.error:
        return "DuckDB, as Flink fails", batch
    if not batch.error and difference(batch, stream):
        return "DuckDB, as Flink differs", batch
    return "Flink", stream


def cases(seed: int, count: int, duckdb: DuckDB, flink: CachedFlink | None) -> Iterator[tuple[Case, str, Answer]]:
    """Yields cases until the chosen engine has answered `count` of them with at least one row."""
    last_useful = seed
    while count > 0:
        case = generate(seed, is_timed=flink is not None and seed % 5 >= 2)
        judge, expected = expectation(case, duckdb, flink)
        if expected.rows and judge in ("DuckDB", "Flink"):
            count -= 1
            last_useful = seed
        elif seed - last_useful > USELESS_IN_A_ROW_MAX:
            sys.exit(f"no query from seed {last_useful} to {seed} has rows; the last gave {expected}")
        yield case, judge, expected
        seed += 1


def keep(case: Case, parent: Path, expected: Answer, actual: Answer) -> Path:
    script = case.write(parent)
    script.with_name("expected.rows").write_text(str(expected))
    script.with_name("actual.rows").write_text(str(replace(actual, rows=sorted(actual.rows))))
    return script


def watched(script: str) -> str:
    """Makes tables without time into watched ones with a watermark, whose unions and joins have another plan."""
    if "WATERMARK" in script:
        return script
    time = ", seen AS TO_TIMESTAMP_LTZ(0, 3), WATERMARK FOR seen AS seen"
    return script.replace(")\nWITH ('connector'", f"{time})\nWITH ('source.monitor-interval' = '1 s', 'connector'")


def compare(subject: Native | Cluster, wanted: Iterator[tuple[Case, str, Answer]], scratch: Path, failures: Path) -> Counter[str]:
    tally: Counter[str] = Counter()
    for seed, group in groupby(wanted, lambda each: each[0].seed // SEEDS_PER_PROCESS):
        drawn = list(group)
        answered = [(case, judge, expected) for case, judge, expected in drawn if not expected.error]
        tally["skipped"] += len(drawn) - len(answered)
        parallelism = 1 + seed % PARALLELISM_MAX
        scripts = [case.write(scratch) for case, _, _ in answered]
        # Only the native runner ends the input of a watched file.
        rewrite = watched if isinstance(subject, Native) and seed % 2 else str
        for script in scripts:
            script.write_text(rewrite(script.read_text()))
        actuals = subject.answers(scripts, parallelism, seed)
        for (case, judge, expected), actual in zip(answered, actuals, strict=True):
            shutil.rmtree(scratch / case.name)
            shutil.rmtree(failures / case.name, ignore_errors=True)
            if message := difference(expected, actual):
                tally["failed"] += 1
                script = keep(case, failures, expected, actual)
                script.write_text(rewrite(script.read_text()))
                script.with_name("command").write_text(shlex.join(subject.command([script], parallelism, seed)) + "\n")
                print(f"{case.name} ({judge}): {message.replace(f'{scratch / case.name}/', '')[:MESSAGE_LENGTH_MAX]}", flush=True)
            else:
                tally[f"equal to {judge}" if expected.rows else "rightly empty"] += 1
    return tally


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=0, help="the first query; a failure's name ends with its seed")
    parser.add_argument("--count", type=int, default=200, help="the number of queries that give rows")
    parser.add_argument("--flink", action="store_true", help="compare with Flink, whose answers are cached")
    parser.add_argument(
        "--run", type=Path, default=ROOT / "host/runtimes/sql/target/debug/examples/run", help="the native runner"
    )
    parser.add_argument("--millrace", type=Path, help="use a cluster and `millrace sql` of this binary instead")
    parser.add_argument("--stored", action="store_true", help="with --millrace: query materialized copies of the tables")
    parser.add_argument("--failures", type=Path, default=WORK / "failures", help="the folder for failures")
    options = parser.parse_args()
    WORK.mkdir(parents=True, exist_ok=True)
    with ExitStack() as stack:
        scratch = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=WORK)))
        flink = stack.enter_context(closing(CachedFlink(scratch, WORK))) if options.flink else None
        subject: Native | Cluster = Native(options.run)
        if options.millrace:
            subject = stack.enter_context(standalone(options.millrace, scratch / "cluster", f"--slots={PARALLELISM_MAX}"))
            if options.stored:
                subject = Stored(subject.binary, subject.address, subject.pid)
        tally = compare(subject, cases(options.seed, options.count, DuckDB(scratch), flink), scratch, options.failures)
    print(f"random queries from seed {options.seed}:", "; ".join(f"{count} {what}" for what, count in tally.most_common()))
    if options.count >= 200 and tally["rightly empty"] * 5 > tally.total():
        sys.exit("over a fifth of the queries have no rows, and so show little")
    if tally["failed"]:
        sys.exit(f"see {options.failures}")


if __name__ == "__main__":
    main()
