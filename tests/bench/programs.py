"""Measures WASI programs as operators against the same modules in bare Wasmtime, in records per CPU-second.

Millrace's time is that of a whole standalone cluster that reads a file and writes files, less that of a job with one record.
Wasmtime's time is that of one call of `_start`, with files as stdin and stdout. Neither includes compilation.

CPython starts slowly, so it is compared with itself under `--resident` instead, in CPU time per record.
"""

import argparse
import json
import os
import random
import tempfile
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import wasmtime
from processes import ROOT, cluster, run

MODULES = ROOT / "target/programs"
PYTHON = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "millrace/interpreters/python.wasm"
KEYS = 1000
KEYED = ("--key", "user")


@dataclass(frozen=True)
class Case:
    records: int
    options: Sequence[str] = ()
    arguments: Sequence[str] = ()


CASES = {
    "grep": Case(400_000, ("--ok-exit", "1"), (r'"path":"/(cart|checkout)/\d+".*"status":[45]\d\d',)),
    "sed": Case(300_000, (), ("-r", r's/("ip":"[0-9]+\.[0-9]+)\.[0-9.]+/\1.x.x/')),
    "zig": Case(300_000, KEYED),
    "go": Case(100_000, KEYED),
}

PYTHON_LINES = """
import json, sys
for line in sys.stdin:
    event = json.loads(line)
    print(json.dumps({"user": event["user"], "status": event["status"]}), flush=True)
"""
PYTHON_CASES = {
    "lines": Case(100_000, (), ("-c", PYTHON_LINES)),
    "keyed": Case(100_000, KEYED, ("-c", (ROOT / "guest-examples/programs/count.py").read_text())),
}


def write_events(path: Path, count: int) -> None:
    """Writes a web shop's access log, with about 200 bytes in each line."""
    dice = random.Random(1)
    users = dice.choices(range(KEYS), k=count)
    pages = dice.choices(["products", "search", "cart", "checkout"], k=count)
    statuses = dice.choices([200, 200, 200, 404, 503], k=count)

    with path.open("w") as file:
        for number, (user, page, status) in enumerate(zip(users, pages, statuses, strict=True)):
            file.write(
                f'{{"at":{1_700_000_000_000 + number},"request":"{dice.getrandbits(64):016x}","user":"user-{user}",'
                f'"ip":"10.{user % 251}.{user % 241}.7","method":"GET","path":"/{page}/{number % 9973}","status":{status},'
                f'"bytes":{dice.getrandbits(16)},"agent":"Mozilla/5.0 (X11; Linux x86_64)"}}\n'
            )


@dataclass(frozen=True)
class Millrace:
    binary: Path
    address: str
    process_id: int

    def cpu_s(self) -> float:
        fields = Path(f"/proc/{self.process_id}/stat").read_text().rpartition(")")[2].split()
        user_ticks, system_ticks = fields[11:13]
        return (int(user_ticks) + int(system_ticks)) / os.sysconf("SC_CLK_TCK")

    def job(self, module: Path, case: Case, source: Path) -> tuple[float, list[str]]:
        """Returns the CPU time and the output of a job."""
        with tempfile.TemporaryDirectory() as output:
            wiring = ["--from", str(source), "--to", output, *case.options, "--", *case.arguments]
            before_s = self.cpu_s()
            run(self.binary, "run", "-m", self.address, "-p", "1", module, *wiring)
            used_s = self.cpu_s() - before_s

            return used_s, [line for part in Path(output).glob("part*") for line in part.read_text().splitlines()]


def write_calls(millrace: Millrace, case: Case, events: Path, path: Path) -> None:
    """Writes the calls that a count gets. They depend on Millrace's batches, so a job that echoes its calls records them."""
    echo = Case(case.records, case.options, ("-e", 's/^/{"emit":[/', "-e", "s/$/]}/"))
    _, lines = millrace.job(MODULES / "sed.wasm", echo, events)

    counts: dict[str, int] = {}
    with path.open("w") as file:
        for line in lines:
            call = json.loads(line)
            count = counts.get(call["key"], 0)
            print(line.replace('"state":null', f'"state":{count or "null"}', 1), file=file)
            counts[call["key"]] = count + len(call["records"])


def run_bare(name: str, case: Case, source: Path) -> tuple[float, list[str]]:
    """Returns the CPU time and the output of a module that reads a whole file."""
    output = source.with_name("stdout")
    wasi = wasmtime.WasiConfig()
    wasi.argv = [name, *case.arguments]
    wasi.stdin_file = str(source)
    wasi.stdout_file = str(output)
    wasi.inherit_stderr()

    store = wasmtime.Store()
    store.set_wasi(wasi)
    linker = wasmtime.Linker(store.engine)
    linker.define_wasi()
    instance = linker.instantiate(store, wasmtime.Module.from_file(store.engine, MODULES / f"{name}.wasm"))

    before_s = time.process_time()
    try:
        instance.exports(store)["_start"](store)
    except wasmtime.ExitTrap as ended:
        if ended.code != 0:
            raise
    return time.process_time() - before_s, output.read_text().splitlines()


def run_backlog(millrace: Millrace, module: Path, case: Case, events: Path) -> tuple[float, list[str]]:
    """Fills the file `events`, and returns the CPU time that a job spends on its records, and the output."""
    # The first job compiles the module, and the second shows the cost of starting a job.
    write_events(events, 1)
    millrace.job(module, case, events)
    startup_s, _ = millrace.job(module, case, events)

    write_events(events, case.records)
    total_s, found = millrace.job(module, case, events)
    return total_s - startup_s, found


def measure(millrace: Millrace, name: str, folder: Path) -> None:
    case = CASES[name]
    events, calls = folder / "events.jsonl", folder / "calls.jsonl"
    own_s, found = run_backlog(millrace, MODULES / f"{name}.wasm", case, events)

    if case.options == KEYED:
        write_calls(millrace, case, events, calls)
        bare_s, answers = run_bare(name, case, calls)
        expected = [line for answer in answers for line in json.loads(answer)["emit"]]
    else:
        bare_s, expected = run_bare(name, case, events)

    if not expected or sorted(found) != sorted(expected):
        raise SystemExit(f"{name}: Millrace's {len(found)} lines differ from Wasmtime's {len(expected)}")
    print(f"| {name} | {case.records / own_s:,.0f} | {case.records / bare_s:,.0f} | {bare_s / own_s:.2f} |", flush=True)


def measure_python(millrace: Millrace, folder: Path) -> None:
    events = folder / "events.jsonl"

    print("\n| CPython | Default, µs per record | `--resident` | Ratio |\n| --- | --- | --- | --- |")
    for name, case in PYTHON_CASES.items():
        resident = replace(case, options=(*case.options, "--resident"))
        default_s, found = run_backlog(millrace, PYTHON, case, events)
        resident_s, expected = run_backlog(millrace, PYTHON, resident, events)
        if len(found) != case.records or sorted(found) != sorted(expected):
            raise SystemExit(f"CPython, {name}: wrong output, {len(found)} lines by default and {len(expected)} with --resident")

        default_us, resident_us = (1e6 * used_s / case.records for used_s in (default_s, resident_s))
        print(f"| {name} | {default_us:,.0f} | {resident_us:,.0f} | {default_s / resident_s:.2f} |", flush=True)


def main() -> None:
    names = [*CASES, "python"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path, help="an optimised build of millrace")
    parser.add_argument("--only", nargs="+", choices=names, default=names, help="the programs to measure")
    options = parser.parse_args()

    with cluster(options.binary) as (address, process_id), tempfile.TemporaryDirectory() as folder:
        millrace = Millrace(options.binary, address, process_id)

        compiled = [name for name in options.only if name in CASES]
        if compiled:
            print("| Program | Millrace | Wasmtime | Ratio |\n| --- | --- | --- | --- |")
        for name in compiled:
            measure(millrace, name, Path(folder))

        if "python" in options.only:
            measure_python(millrace, Path(folder))


if __name__ == "__main__":
    main()
