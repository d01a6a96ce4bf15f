#!/usr/bin/env python3
"""Runs the random step of the suite `network`: two minutes of faults for each seed, while deployments change. Needs root.

  MILLRACE_SEED            the first seed (default 0)
  MILLRACE_SEEDS           the number of seeds (default 1)
  MILLRACE_SIDE_BY_SIDE    how many of them run at once (default 1)
  MILLRACE_TEST_BINARY     the binary (default target/release/millrace)

With --plan, it only prints the plans. Each seed has its own namespaces, and its logs in target/platforms/seeds/SEED.
"""

import fcntl
import os
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from seed_plan import plan_of
from suite import ROOT, until

HERE = Path(__file__).resolve().parent
PLATFORM = HERE / "machines.sh"
WORK = ROOT / "target/platforms/seeds"
COMPILE_CACHE = WORK / "compiled"
# Every wait of a run has its own limit, so this only catches a bug in the suite.
RUN_TIMEOUT_S = 1200


def run_all(seeds: range, side_by_side: int, binary: Path) -> list[int]:
    """Prints the result of each seed, and returns those that have failed."""
    WORK.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=WORK) as home:
        # A copy lets killed processes restart with the same binary, even if it is rebuilt meanwhile.
        shutil.copy2(binary, Path(home) / "millrace")

        # The user's own settings and runtimes must not reach the clusters.
        environment = {name: value for name, value in os.environ.items() if not name.startswith("MILLRACE_")}
        environment |= {f"XDG_{kind}_HOME": home for kind in ("CONFIG", "CACHE", "DATA")}
        environment |= {"PATH": f"{home}:{os.environ['PATH']}", "PYTHONDONTWRITEBYTECODE": "1"}

        fill_compile_cache(Path(home), environment)
        with ThreadPoolExecutor(side_by_side) as pool:
            have_passed = list(pool.map(partial(run_one, environment=environment), seeds))

    return [seed for seed, has_passed in zip(seeds, have_passed, strict=True) if not has_passed]


def fill_compile_cache(folder: Path, environment: dict[str, str]) -> None:
    """Compiles the SQL runtime once, before all processes of all clusters would begin to do so."""
    log = folder / "standalone.log"
    server = ["millrace", "standalone", "--data-dir=data", f"-Dtaskmanager.sandbox.compile.cache={COMPILE_CACHE}"]

    with (WORK / "compiled.lock").open("w") as lock, log.open("w") as output:
        fcntl.flock(lock, fcntl.LOCK_EX)
        process = subprocess.Popen([str(PLATFORM), "run", *server], cwd=folder, env=environment, stdout=output, stderr=output)

        def is_ready() -> bool:
            assert process.poll() is None, log.read_text()
            return "the built-in runtimes are ready" in log.read_text()

        try:
            until("the compiled runtimes", is_ready)
        finally:
            process.kill()
            process.wait()


def run_one(seed: int, environment: dict[str, str]) -> bool:
    folder = WORK / str(seed)
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()

    report = folder / "report.txt"
    command = [str(PLATFORM), "run", sys.executable, str(HERE / "seed_run.py"), str(seed), str(COMPILE_CACHE)]
    with report.open("w") as output:
        try:
            done = subprocess.run(
                command, cwd=folder, env=environment, stdout=output, stderr=output, timeout=RUN_TIMEOUT_S, check=False
            )
            has_passed = done.returncode == 0
        except subprocess.TimeoutExpired:
            print(f"seed {seed} FAILED: it hangs. Its logs are in {folder}, and its plan is:\n{plan_of(seed)}", file=output)
            has_passed = False

    print(report.read_text(), end="", flush=True)
    return has_passed


def main() -> None:
    first = int(os.environ.get("MILLRACE_SEED", "0"))
    seeds = range(first, first + int(os.environ.get("MILLRACE_SEEDS", "1")))
    side_by_side = int(os.environ.get("MILLRACE_SIDE_BY_SIDE", "1"))
    binary = Path(os.environ.get("MILLRACE_TEST_BINARY", ROOT / "target/release/millrace"))

    if sys.argv[1:] == ["--plan"]:
        for seed in seeds:
            print(f"seed {seed}\n{plan_of(seed)}")
        return
    if sys.argv[1:] or os.geteuid() != 0:
        sys.exit(__doc__)
    if not shutil.which("weed"):
        sys.exit("SeaweedFS is not installed: run `scripts/setup --tests`")

    subprocess.run([PLATFORM, "install"], check=True)
    failed = run_all(seeds, side_by_side, binary)
    if failed:
        sys.exit(f"{len(failed)} of {len(seeds)} seeds FAILED: {failed}. Each has a report.txt in {WORK}/SEED")
    print(f"all {len(seeds)} seeds passed")


if __name__ == "__main__":
    main()
