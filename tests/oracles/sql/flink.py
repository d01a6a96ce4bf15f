"""Apache Flink in one JVM, which answers each line of its input with one line.

FLINK_LIB names a folder with Flink's jars; without it they are installed from PyPI into the user's cache. Needs a JDK 17.
"""

import os
import select
import subprocess
import sys
from pathlib import Path

VERSION = "2.3.0"
ORACLE = Path(__file__).with_name("Oracle.java")
# For short runs, the optimising compiler costs more than it saves.
QUICK = ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
OPENED = ["lang", "net", "io", "nio", "text", "time", "util", "util.concurrent", "util.concurrent.atomic"]


def libraries() -> Path:
    if named := os.environ.get("FLINK_LIB"):
        return Path(named)
    cache = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / f"millrace/flink-{VERSION}"
    if not (cache / "pyflink/lib").is_dir():
        install = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--target", str(cache)]
        subprocess.run([*install, f"apache-flink-libraries=={VERSION}"], check=True)
    return cache / "pyflink/lib"


class Flink:
    """Runs the class of the first source, with `folder` and its jars on its class path.

    Listens on 127.0.0.1, on 30 ports from `port` on.
    """

    def __init__(self, folder: Path, sources: list[Path], options: list[str], port: int) -> None:
        # Flink unpacks a jar there, which must not be on the class path of the next start.
        (folder / "tmp").mkdir(parents=True, exist_ok=True)
        path = f"{folder}:{libraries()}/*:{folder}/*"
        compiler = ["javac", *(f"-J{option}" for option in QUICK), "-proc:none", "-encoding", "UTF-8"]
        subprocess.run([*compiler, "-cp", path, "-d", folder, *sources], check=True)
        (folder / "log4j2.properties").write_text("rootLogger.level = OFF\n")
        command = ["java", *options, *(f"--add-opens=java.base/java.{name}=ALL-UNNAMED" for name in OPENED)]
        command += ["-Dfile.encoding=UTF-8", "-Duser.timezone=UTC", "-Duser.language=en", "-Duser.country=US"]
        command += [f"-Djava.io.tmpdir={folder}/tmp", f"-Dlog4j.configurationFile={folder}/log4j2.properties"]
        command += [f"-Doracle.port={port}", "-cp", path, sources[0].stem]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def ask(self, request: str, timeout_s: float) -> str:
        assert self.process.stdin and self.process.stdout
        print(request, file=self.process.stdin, flush=True)
        if not select.select([self.process.stdout], [], [], timeout_s)[0]:
            raise TimeoutError(f"Flink has not answered {request} within {timeout_s} s")
        if not (answer := self.process.stdout.readline()):
            raise RuntimeError(f"Flink has ended during {request}")
        return str(answer).strip()

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
