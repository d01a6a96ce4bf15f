"""The servers and clients of the benchmarks beside PostgreSQL."""

import contextlib
import json
import re
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
WAIT_S_MAX = 900


def run(*command: str | Path) -> str:
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=WAIT_S_MAX, check=True).stdout


def psql(url: str, *statements: str) -> str:
    return run("psql", "-XqAt", "-vON_ERROR_STOP=1", url, *(f"--command={it}" for it in statements)).strip()


@contextlib.contextmanager
def server(kind: str) -> Iterator[dict[str, Any]]:
    command: list[str | Path] = [ROOT / "target/debug/millrace-test-server", kind]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout
        yield json.loads(process.stdout.readline())


@contextlib.contextmanager
def cluster(binary: Path, *flags: str) -> Iterator[tuple[str, int]]:
    """Yields its address and its process id."""
    with tempfile.TemporaryDirectory() as folder:
        command: list[str | Path] = [binary, "standalone", "--listen=127.0.0.1:0", f"--data-dir={folder}", *flags]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process:
            try:
                assert process.stdout
                yield re.findall(r"http://(\S+)", process.stdout.readline())[0], process.pid
            finally:
                process.kill()
