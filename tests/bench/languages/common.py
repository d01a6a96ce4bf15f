"""Settings, processes and files that all parts of the benchmark use."""

import hashlib
import os
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
PROGRAMS = Path(__file__).resolve().parent
KEPT = Path(tempfile.gettempdir()) / "millrace-languages"
TIMEOUT_S = 1_800
TICKS = os.sysconf("SC_CLK_TCK")

Word = str | Path
# Takes an input file and a path for the output, and returns processor seconds.
Program = Callable[[Path, Path], float]


@dataclass(frozen=True)
class Setting:
    binary: Path
    folder: Path
    port: int = 0
    rounds: int = 3
    scale: int = 1
    is_quick: bool = False
    earlier: Path | None = None
    features: tuple[str, ...] = ()


def run(*command: Word, cwd: Path | None = None, env: dict[str, str] | None = None, text: str = "") -> float:
    """Runs a command, and returns its processor seconds with those of its children."""
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    environment = {**os.environ, **(env or {})}
    done = subprocess.run(
        command, cwd=cwd, env=environment, input=text, capture_output=True, text=True, timeout=TIMEOUT_S, check=False
    )
    if done.returncode:
        sys.exit(f"{' '.join(map(str, command))} has failed:\n{done.stdout}{done.stderr}")
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before


def build_project(binary: Path, folder: Path, caches: dict[str, str] | None = None) -> float:
    """Builds with the compilers for C and Python that `scripts/setup --tests` installs. Returns processor seconds."""
    packages = subprocess.check_output([ROOT / "scripts/python", "--packages"], text=True).strip()
    tools = {"PYTHONPATH": packages, "PATH": f"{packages}/bin:{os.environ['PATH']}"}
    return run(binary, "build", folder, env=tools | (caches or {}))


def own_seconds(process: int) -> float:
    """Reads Linux's clock of another process's processor time, which leaves out its children."""
    return time.clock_gettime(~process << 3 | 2)


def stat_seconds(stat: str, first: int) -> float:
    """Adds a user and a system time of /proc: 11 for the task's own, 13 for its ended children's."""
    return sum(map(int, stat.rsplit(")", 1)[1].split()[first : first + 2])) / TICKS


def replace(file: Path, old: str, new: str) -> None:
    if old not in (text := file.read_text()):
        sys.exit(f"{file} lacks {old}")
    file.write_text(text.replace(old, new))


def kept_for(name: str, folders: list[str], more: str = "") -> Path:
    """Returns a folder whose name changes with the programs in these folders."""
    files = sorted(
        file for folder in folders for file in (PROGRAMS / folder).rglob("*") if file.is_file() and file.suffix != ".pyc"
    )
    return KEPT / f"{name}-{hashlib.sha256(b''.join(map(Path.read_bytes, files)) + more.encode()).hexdigest()[:12]}"


def wait_until(is_so: Callable[[], bool], pause_s: float = 0.2) -> None:
    deadline = time.monotonic() + TIMEOUT_S
    while not is_so():
        if time.monotonic() > deadline:
            sys.exit("the cluster has not got as far as expected")
        time.sleep(pause_s)


def show(*cells: str) -> None:
    print(f"{cells[0]:<44}" + "".join(f"{cell:>17}" for cell in cells[1:]), flush=True)
