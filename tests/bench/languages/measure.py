#!/usr/bin/env python3
"""Measures two ordinary jobs in each language, beside what the language's users would run instead.

`activity` reads flat JSON lines of about 210 bytes, drops a fifth, keeps a small dict for each of 1,000 users, sums each
user's events in tumbling windows of a minute, and writes JSON. `dataclasses` is that job in Python without dicts.
`orders` reads nested JSON of about 310 bytes, parses ISO timestamps, splits each order into lines with a regular expression,
keeps a profile for each of 100,000 customers, and sums the lines of 300 groups in windows. Only `records` runs it.

  start    processor seconds from `millrace build` to the first rows: on a new machine, and after a changed line
  records  processor time of an event (the default): of the job, of a plain loop in the language's own runtime,
           of that loop as a single operator, and of Bytewax and Apache Flink
  idle     memory and processor time of a job that waits for input
  tables   the delay from a POST to a materialized table, and the cost of 1 and 20 idle tables
  words    a word count, a keyed count and map state, which words.py describes
  features one small job for each feature of the Python and JavaScript SDKs, which features.py describes

An event's time is the difference between a large and a small input, and the median of the rounds. It is that of the whole
process with a parallelism of 1, kernel included, without the compilers of Wasm and of the JVM. All rows are compared with
the expected ones; the exit code is 1 if any differ.

Needs Linux, `scripts/setup --tests` and the package registries. Python's peers run in this interpreter's version, which
Bytewax limits to 3.11 or 3.12. Inputs, bundles and compiled code are kept below $TMPDIR; `start` builds anew.
"""

import argparse
import dataclasses
import json
import random
import tempfile
import time
import urllib.error
import urllib.request
from contextlib import ExitStack, closing
from functools import partial
from http import HTTPStatus
from pathlib import Path
from statistics import median

import features
import words
from clusters import Cluster
from common import (
    KEPT,
    PROGRAMS,
    Program,
    Setting,
    replace,
    show,
    wait_until,
)
from inputs import JOBS, WINDOW_EVENTS, input_of, large_count
from peers import peers
from projects import SOURCES, Project

IDLE_JOBS = 4
POSTS = 25
# The jobs that can also run as a plain loop in one operator.
WITH_LOOP = ("python", "js", "go", "java")
# The jobs that are fast enough for the larger input.
COMPILED = ("rust", "c")


def programs_of(setting: Setting, project: Project, stack: ExitStack) -> dict[str, tuple[Program, int]]:
    """Returns the ways to run a project on Millrace, each with the size of its large input."""
    count = large_count(project.job, is_fast=project.language in COMPILED)
    bundle = project.built()
    cluster = stack.enter_context(closing(Cluster(setting, project.compiled)))
    programs = {"the job": partial(cluster.job, bundle, [])}

    if project.language in WITH_LOOP and not setting.is_quick:
        programs["the loop as one operator"] = partial(cluster.job, bundle, ["--loop"])
    if setting.earlier:
        bundle = Project(setting.earlier, project.job, project.language).built()
        cluster = stack.enter_context(
            closing(Cluster(dataclasses.replace(setting, binary=setting.earlier, port=0), project.compiled))
        )
        programs["the other release"] = partial(cluster.job, bundle, [])

    # These runs compile the Wasm.
    for name, program in programs.items():
        input_of(project.job, 10).seconds(name, program)
    return {name: (program, count) for name, program in programs.items()}


def measure_records(setting: Setting, projects: list[Project]) -> dict[str, float]:
    show("an event", "µs", "least, most", "job's rate ÷ its")
    ratios: dict[str, float] = {}
    job_us: dict[str, float] = {}
    for project in projects:
        title = f"{project.job}/{project.language}"
        small = input_of(project.job, WINDOW_EVENTS)
        with ExitStack() as stack:
            ours = programs_of(setting, project, stack)
            programs = ours | peers(setting, project, stack)
            times: dict[str, list[float]] = {name: [] for name in programs}
            for name, (program, count) in [*programs.items()] * setting.rounds:
                large = input_of(project.job, count * setting.scale)
                few, many = (each.seconds(f"{title}, {name}", program) for each in (small, large))
                times[name].append((many - few) / (large.count - small.count) * 1e6)

        job_us[title] = median(times["the job"])
        for name, found in times.items():
            ratio = median(found) / job_us[title]
            show(f"{title}: {name}", f"{median(found):.1f}", f"{min(found):.1f}, {max(found):.1f}", f"{ratio:.3f}")
            if name not in ours:
                ratios[f"{title}/{name}"] = ratio

    if "activity/python" in job_us and "activity/dataclasses" in job_us:
        ratios["dataclasses/dicts"] = job_us["activity/python"] / job_us["activity/dataclasses"]
    return ratios


def measure_start(setting: Setting, projects: list[Project]) -> dict[str, float]:
    show("processor seconds", "first build", "first run", "the same again", "edit: build", "edit: run")
    few = input_of("activity", 10)
    for project in projects:
        project.use_own_caches()
        times = [project.create()]
        with closing(Cluster(setting, project.compiled, project.caches)) as cluster:
            times += [few.seconds(project.language, partial(cluster.whole_job, project.bundle)) for _ in range(2)]
            replace(project.folder / SOURCES[project.language], '"totals"', '"sums"')
            times.append(project.build(edited := setting.folder / "edited.mrb"))
            times.append(few.seconds(project.language, partial(cluster.whole_job, edited)))
        show(project.language, *(f"{seconds:.2f}" for seconds in times))
    return {}


def add_idle_job(cluster: Cluster, bundle: Path, folder: Path) -> None:
    """Starts a job on a stream, and waits until it has written its rows."""
    target = Path(tempfile.mkdtemp(dir=folder))
    cluster.submit("-d", "-Dexecution.checkpointing.interval=5s", bundle, "--", "--stream", "events", "--output", target)
    wait_until(lambda: any(target.glob("[!._]*")))


def measure_idle(setting: Setting, projects: list[Project]) -> dict[str, float]:
    show("an idle job, a checkpoint each 5 s", "first, all MB", "next, private MB", "ms a second")
    for project in projects:
        bundle = project.built()
        with closing(Cluster(setting, project.compiled)) as cluster:
            cluster.request("/streams/events", input_of("activity", 4_000).file.read_bytes())
            empty_kb = cluster.figure("status", "VmRSS")
            add_idle_job(cluster, bundle, setting.folder)
            one_ms, one_kb, one_mb = cluster.at_rest()[0], cluster.figure("status", "VmRSS"), cluster.private_mb()
            for _ in range(IDLE_JOBS):
                add_idle_job(cluster, bundle, setting.folder)
            each_ms, each_mb = (cluster.at_rest()[0] - one_ms) / IDLE_JOBS, (cluster.private_mb() - one_mb) / IDLE_JOBS
        show(project.language, f"{(one_kb - empty_kb) / 1024:.0f}", f"{each_mb:.1f}", f"{each_ms:.1f}")
    return {}


def has_item(cluster: Cluster, table: str, item: str) -> bool:
    try:
        return item.encode() in cluster.request(f"/tables/{table}?key={item}")
    except urllib.error.HTTPError as error:
        if error.code != HTTPStatus.CONFLICT:
            raise
        return False  # The table has no checkpoint yet.


def measure_tables(setting: Setting, _projects: list[Project]) -> dict[str, float]:
    show("materialized tables", "idle: ms a s", "idle: disk kB/s", "private MB", "delay: median ms", "longest")
    chance = random.Random(1)
    for count, freshness in (0, "1"), (1, "1"), (20, "1"), (1, "0.1"):
        with closing(Cluster(setting, KEPT / "sql-compiled")) as cluster:
            cluster.request("/streams/orders", b'{"item": "tea", "amount": 2}')
            source = "'connector' = 'stream', 'stream' = 'orders', 'format' = 'json'"
            cluster.sql(f"CREATE TABLE orders (item STRING, amount BIGINT) WITH ({source});")
            for number in range(count):
                query = f"SELECT item, SUM(amount) + {number} AS total FROM orders GROUP BY item"
                cluster.sql(f"CREATE MATERIALIZED TABLE sales{number} FRESHNESS = INTERVAL '{freshness}' SECOND AS {query};")
            for number in range(count):
                wait_until(partial(has_item, cluster, f"sales{number}", "tea"))
            time.sleep(3)
            figures = [*cluster.at_rest(), cluster.private_mb()]
            delays = []
            for number in range(POSTS if count else 0):
                time.sleep(chance.random() * float(freshness))
                began = time.monotonic()
                cluster.request("/streams/orders", json.dumps({"item": f"item-{number}", "amount": 1}).encode())
                wait_until(partial(has_item, cluster, "sales0", f"item-{number}"), 0.01)
                delays.append((time.monotonic() - began) * 1e3)
        figures += [median(delays), max(delays)] if delays else []
        show(f"{count} with a freshness of {freshness} s" if count else "none", *(f"{figure:.1f}" for figure in figures))
    return {}


def measure_words(setting: Setting, projects: list[Project]) -> dict[str, float]:
    words.print_table(setting, [project.language for project in projects if project.language in words.SOURCES])
    return {}


def measure_features(setting: Setting, projects: list[Project]) -> dict[str, float]:
    languages = [project.language for project in projects if project.language in features.SOURCES]
    features.print_table(setting, languages, [*(setting.features or features.FEATURES)])
    return {}


PARTS = {
    "start": measure_start,
    "records": measure_records,
    "idle": measure_idle,
    "tables": measure_tables,
    "words": measure_words,
    "features": measure_features,
}


def projects_of(setting: Setting, jobs: list[str], languages: list[str]) -> list[Project]:
    return [
        Project(setting.binary, job, language) for job in jobs for language in languages if (PROGRAMS / job / language).is_dir()
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--part", action="append", choices=[*PARTS, "all"])
    parser.add_argument("--only", action="append", choices=SOURCES, help="a language")
    parser.add_argument("--job", action="append", choices=JOBS, help="records: a job")
    parser.add_argument("--feature", action="append", choices=features.FEATURES, help="features: a case")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--scale", type=int, default=1, help="multiplies the large inputs")
    parser.add_argument("--port", type=int, default=0, help="the first of nine ports; by default, any free ones")
    parser.add_argument("--quick", action="store_true", help="records: leaves out the loop as one operator, and on the JVM")
    parser.add_argument("--against", type=lambda path: Path(path).resolve(), help="records, words, features: another release")
    options = parser.parse_args()
    ratios: dict[str, float] = {}
    with tempfile.TemporaryDirectory() as folder:
        setting = Setting(
            options.binary.resolve(),
            Path(folder),
            options.port,
            options.rounds,
            options.scale,
            options.quick,
            options.against,
            tuple(options.feature or ()),
        )
        for name, measure in PARTS.items():
            if {name, "all"} & set(options.part or ["records"]):
                jobs = (options.job or [*JOBS]) if name == "records" else ["activity"]
                ratios |= measure(setting, projects_of(setting, jobs, options.only or [*SOURCES]))
                print()
    if ratios:
        print("Millrace's rate ÷ the other's:", " ".join(f"{name}={ratio:.3f}" for name, ratio in ratios.items()))


if __name__ == "__main__":
    main()
