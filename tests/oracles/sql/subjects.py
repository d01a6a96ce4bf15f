"""The two ways to run scripts on Millrace."""

import re
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from answers import Answer

# A cluster's first query includes compiling the runtime.
CLIENT_TIMEOUT_S = 300
NATIVE_TIMEOUT_S = 120
ROUNDED = Path(__file__).resolve().with_name("rounded.sql")


@dataclass(frozen=True)
class Native:
    """The example `run` of host/runtimes/sql, which has the SDK's test engine."""

    binary: Path

    def command(self, files: list[Path], parallelism: int, seed: int) -> list[str]:
        return [str(self.binary), "-p", str(parallelism), "--seed", str(seed), *map(str, files)]

    def answers(self, files: list[Path], parallelism: int, seed: int) -> list[Answer]:
        try:
            done = subprocess.run(
                self.command(files, parallelism, seed), capture_output=True, text=True, timeout=NATIVE_TIMEOUT_S, check=False
            )
            parts = re.split(r"(?m)^== .*\n", done.stdout)[len(files) > 1 :]
            if done.returncode in (0, 1) and len(parts) == len(files):
                return [Answer.parse(part or done.stderr) for part in parts]
            failure = f"exit code {done.returncode}: {' '.join(done.stderr.split())}"
        except subprocess.TimeoutExpired:
            failure = f"no end after {NATIVE_TIMEOUT_S} s"
        if len(files) == 1:
            return [Answer(error=failure)]
        return [self.answers([file], parallelism, seed)[0] for file in files]


@dataclass(frozen=True)
class Cluster:
    """`millrace sql` on a standalone cluster."""

    binary: Path
    address: str
    pid: int

    def call(self, command: str, *arguments: str | Path) -> str:
        words = [self.binary, command, "-m", self.address, *arguments]
        done = subprocess.run(words, capture_output=True, text=True, timeout=CLIENT_TIMEOUT_S, check=False)
        if done.returncode:
            raise RuntimeError(done.stdout + done.stderr)
        return done.stdout + done.stderr

    def command(self, files: list[Path], parallelism: int, seed: int) -> list[str]:
        return [str(self.binary), "sql", "--json", "-i", str(ROUNDED), "-p", str(parallelism), "-f", *map(str, files)]

    def answers(self, files: list[Path], parallelism: int, seed: int) -> list[Answer]:
        return [self.answer(file, parallelism) for file in files]

    def answer(self, file: Path, parallelism: int, *options: str) -> Answer:
        command = [*self.command([file], parallelism, 0), "-m", self.address, *options]
        try:
            done = subprocess.run(command, capture_output=True, text=True, timeout=CLIENT_TIMEOUT_S, check=False)
        except subprocess.TimeoutExpired:
            return Answer(error=f"no end after {CLIENT_TIMEOUT_S} s")
        return Answer(error=done.stderr or f"exit code {done.returncode}") if done.returncode else Answer.from_client(done.stdout)


@dataclass(frozen=True)
class Stored(Cluster):
    """Materializes the tables of a script, so that the leader answers its query."""

    def answer(self, file: Path, parallelism: int, *options: str) -> Answer:
        declared, query = file.read_text().split(";\n\n", 1)
        names = re.findall(r"CREATE TABLE (\w+)", declared)
        copies = "".join(f"; CREATE MATERIALIZED TABLE {name} FRESHNESS = INTERVAL '1' HOUR AS TABLE in_{name}" for name in names)
        drops = "".join(f"DROP MATERIALIZED TABLE {name}; DROP TABLE in_{name};" for name in names)

        def script(text: str) -> Path:
            file.write_text(f"USE CATALOG millrace; {text}")
            return file

        self.call("sql", "-p", str(parallelism), "-f", script(declared.replace("CREATE TABLE ", "CREATE TABLE in_") + copies))
        answer = super().answer(script(query), parallelism, *options)
        self.call("sql", "-f", script(drops))
        return answer


@contextmanager
def standalone(binary: Path, folder: Path, *options: str, port: int = 0) -> Iterator[Cluster]:
    command = [str(binary), "standalone", "--listen", f"127.0.0.1:{port}", "--data-dir", str(folder), *options]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process:
        try:
            address = re.search(r"127\.0\.0\.1:\d+", process.stdout.readline() if process.stdout else "")
            if not address:
                raise RuntimeError(f"the cluster has not started: run {' '.join(command)}")
            yield Cluster(binary, address[0], process.pid)
        finally:
            process.kill()
