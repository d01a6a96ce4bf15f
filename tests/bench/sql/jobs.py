"""Measures the jobs of workloads.py beside DuckDB on one thread and Apache Flink, and compares the rows of every run."""

import itertools
import shutil
import time
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from statistics import geometric_mean, median

import aggregates
import duckdb
import everyday
import topics
import untidy
import workloads
from engines import MILLRACE_CHECKPOINT_INTERVAL, Flink, Millrace
from workloads import Case

ROWS = 1_000_000
EVERYDAY_ROWS = 500_000
KEYS = 1_000_000
# At ten times the input, a row may cost this many times as much.
GROWTH_MAX = 2
OTHER = "other binary"
# The nanoseconds per row of each engine.
Costs = dict[str, float]


class Jobs:
    def __init__(self, millrace: Millrace, other: Millrace | None, flink: Flink | None, folder: Path, rounds: int) -> None:
        """`other` runs another binary of Millrace, which takes the place of Flink."""
        self.millrace = millrace
        self.other = other
        self.flink = flink
        self.folder = folder
        self.rounds = rounds
        self.db = duckdb.connect(config={"threads": 1, "autoinstall_known_extensions": False})
        self.outputs = (folder / f"output-{number}" for number in itertools.count())
        self.idle_s = {each: self.idle_seconds(each) for each in (millrace, other) if each}

    def idle_seconds(self, millrace: Millrace) -> tuple[float, float]:
        """Returns the processor time and the elapsed time of a job with one row."""
        one_row = workloads.counted("idle", 1, "n BIGINT", "SELECT COUNT(*) AS n FROM numbers")
        runs = [millrace.job_seconds(workloads.script(one_row, next(self.outputs))) for _ in range(3)]
        return min(seconds for seconds, _ in runs), min(elapsed for _, elapsed in runs)

    @cached_property
    def orders(self) -> Path:
        """The folder of the tuned jobs' input."""
        workloads.make_files(self.db, self.folder, ROWS)
        return self.folder

    def run(self, engine: str, case: Case, parallelism: int = 1) -> tuple[float, tuple[int, int]]:
        """Returns the seconds of a run, and the digest of its rows. `elapsed` stands for Millrace by the clock."""
        output = next(self.outputs)
        if engine == "DuckDB":
            output.mkdir()
            self.db.execute(case.views)
            options = "csv, HEADER false" if case.output_format == "csv" else case.output_format
            began = time.process_time()
            self.db.execute(f"COPY ({case.batch or case.query}) TO '{output}/rows' (FORMAT {options})")
            seconds = time.process_time() - began
        elif engine == "Flink" and self.flink:
            seconds = self.flink.job_seconds(workloads.script(case, output))
        else:
            millrace = self.other if engine == OTHER and self.other else self.millrace
            idle_s, idle_elapsed_s = self.idle_s[millrace]
            seconds, elapsed = millrace.job_seconds(workloads.script(case, output), parallelism, case.checkpoint_interval)
            seconds = elapsed - idle_elapsed_s if engine == "elapsed" else seconds - idle_s
        if case.broker and engine != "DuckDB":
            topics.save(case.broker, output)
        digest = workloads.digest(self.db, case, output, case.has_changes and engine != "DuckDB")
        shutil.rmtree(output, ignore_errors=True)
        return max(seconds, 1e-3), digest

    def costs(self, case: Case, runs: dict[str, tuple[str, int]]) -> Costs:
        """Takes turns among some engines, each with a parallelism."""
        _, expected = self.run("DuckDB", case)
        times: dict[str, list[float]] = {name: [] for name in runs}
        for name in list(runs) * self.rounds:
            seconds, found = self.run(runs[name][0], case, runs[name][1])
            if found != expected or not found[0]:
                raise RuntimeError(f"{case.name}: {name} has {found[0]} rows and DuckDB {expected[0]}; they are not the same")
            times[name].append(seconds * 1e9 / case.rows)
        return {name: median(each) for name, each in times.items()}

    def beside_others(self, cases: list[Case], averaged: tuple[str, ...] = ("json", "untidy", "topic")) -> None:
        """The geometric means cover the cases whose names begin with one of `averaged`."""
        rival = OTHER if self.other else "Flink"
        print(f"\n| job | Millrace, ns a row | DuckDB | {rival} | rate ÷ DuckDB | ÷ {rival} |\n| --- |" + " ---: |" * 5)
        ratios: dict[str, list[float]] = {"DuckDB": [], rival: []}
        for case in cases:
            peers = [] if case.broker else ["DuckDB"]
            if self.other:
                peers.append(OTHER)
            elif self.flink and case.runs_on_flink:
                peers.append("Flink")
                self.run("Flink", case)

            costs = self.costs(case, {name: (name, 1) for name in ["Millrace", *peers]})
            cells = [f"{costs[name]:,.0f}" if name in costs else "" for name in ["Millrace", *ratios]]
            cells += [f"{costs[name] / costs['Millrace']:.2f}" if name in costs else "" for name in ratios]
            print(f"| {case.name} | {' | '.join(cells)} |", flush=True)
            for name in peers if case.name.startswith(averaged) else []:
                ratios[name].append(costs[name] / costs["Millrace"])
        for name, each in ratios.items():
            if each:
                print(f"Geometric mean of {len(each)} jobs ÷ {name}: {geometric_mean(each):.2f}")

    def files(self) -> None:
        self.beside_others(workloads.file_cases(self.orders, ROWS))

    def everyday(self, names: list[str], is_deployed: bool) -> None:
        """Deployed queries have ten times the input, and frequent checkpoints. By default, they are the main ones."""
        rows = 10 * EVERYDAY_ROWS if is_deployed else EVERYDAY_ROWS
        interval = MILLRACE_CHECKPOINT_INTERVAL if is_deployed else ""
        folder = self.folder / "everyday"
        folder.mkdir()
        everyday.make_files(self.db, folder, rows)

        groups = [everyday.main_cases(folder, rows)]
        if names or not is_deployed:
            groups += [everyday.special_cases(folder, rows), everyday.further_cases(folder, rows)]
        for cases in groups:
            chosen = [replace(case, checkpoint_interval=interval) for case in cases if not names or case.name in names]
            if chosen:
                self.beside_others(chosen, averaged=tuple(case.name for case in chosen))
        shutil.rmtree(folder)

    def untidy(self) -> None:
        untidy.make_file(self.orders)
        self.beside_others(untidy.cases(self.orders, ROWS))

    def topics(self, server: Path) -> None:
        with topics.broker(server) as address:
            for name in ("orders", "customers"):
                topics.fill(address, self.orders / f"{name}.json")
            self.beside_others(workloads.topic_cases(self.orders, ROWS, address))

    def state(self) -> None:
        self.beside_others(workloads.state_cases(KEYS))

    def shapes(self) -> None:
        print("\n| query | rows | ns a row | at ten times the size | ratio |\n| --- |" + " ---: |" * 4)
        cases = workloads.shape_cases(1)
        for pair in zip(cases[::2], cases[1::2], strict=True):
            small, large = (self.costs(case, {"Millrace": ("Millrace", 1)})["Millrace"] for case in pair)
            name = pair[0].name.split("/")[0]
            print(f"| {name} | {pair[0].rows:,} | {small:,.0f} | {large:,.0f} | {large / small:.2f} |", flush=True)

    def growth(self, names: list[str]) -> None:
        print("\nNanoseconds a row at ten times the input, and their ratio to those at the small input:")
        print(f"\n| function | {' | '.join(aggregates.FORMS)} |\n| --- |" + " ---: |" * len(aggregates.FORMS))
        misses = []
        for name in names or aggregates.FUNCTIONS:
            cells = []
            for form in aggregates.FORMS:
                small, large = (
                    self.costs(case, {"Millrace": ("Millrace", 1)})["Millrace"] for case in aggregates.pair(name, form)
                )
                cells.append(f"{large:,.0f} ({large / small:.2f})")
                if large > GROWTH_MAX * small:
                    misses.append(f"{name} ({form})")
            print(f"| {name} | {' | '.join(cells)} |", flush=True)
        if misses:
            print(f"The cost of a row grows more than {GROWTH_MAX} times for: {', '.join(misses)}")

    def subtasks(self) -> None:
        print("\n| job | elapsed ns a row, one subtask | two | ratio |\n| --- |" + " ---: |" * 3)
        cases = workloads.file_cases(self.orders, ROWS)
        # A file whose fields may have line ends is read by one subtask.
        csv = next(case for case in cases if case.name.startswith("csv"))
        lines = csv.tables.replace("'format' = 'csv'", "'format' = 'csv', 'csv.multiline' = 'false'")
        for case in [*cases, replace(csv, name="csv filter, a row a line", tables=lines)]:
            one, two = self.costs(case, {"one subtask": ("elapsed", 1), "two subtasks": ("elapsed", 2)}).values()
            print(f"| {case.name} | {one:,.0f} | {two:,.0f} | {one / two:.2f} |", flush=True)
