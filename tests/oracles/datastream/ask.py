"""Asks Apache Flink for the rows of all programs: `ask.py FOLDER SEED...` writes FOLDER/SEED.rows.

Flink gets the programs with its own imports, and nothing else changed. Its jars are those of the oracle for SQL.
"""

import re
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "sql"))

from flink import OPENED, QUICK, libraries

TIMEOUT_S = 600
IMPORTS = {
    "values": ["api.java.tuple.*"],
    "api": [
        "api.common.TaskInfo",
        *(f"api.common.{name}.*" for name in ["eventtime", "functions", "state", "typeinfo"]),
        "api.java.functions.KeySelector",
        "runtime.state.FunctionInitializationContext",
        "runtime.state.FunctionSnapshotContext",
        "streaming.api.*",
        *(f"streaming.api.{name}.*" for name in ["checkpoint", "datastream", "environment", "functions"]),
        *(f"streaming.api.functions.{name}.*" for name in ["co", "windowing"]),
        *(f"streaming.api.windowing.{name}.*" for name in ["assigners", "triggers", "windows"]),
        "util.*",
    ],
}


def for_flink(source: str) -> str:
    def imports(found: re.Match[str]) -> str:
        return " ".join(f"import org.apache.flink.{name};" for name in IMPORTS[found[1]])

    return re.sub(r"^import millrace\.(\w+)\.\*;$", imports, source, flags=re.MULTILINE)


def main(answers: str, *seeds: str) -> None:
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        for program in (HERE / "programs").glob("*.java"):
            (folder / program.name).write_text(for_flink(program.read_text()))
        path = f"{folder}:{libraries()}/*"
        compiler = ["javac", *(f"-J{option}" for option in QUICK), "-proc:none", "-cp", path, "-d", name]
        subprocess.run([*compiler, *folder.glob("*.java"), *(HERE / "on-flink").glob("*.java")], check=True)
        (folder / "log4j2.properties").write_text("rootLogger.level = OFF\n")
        java = ["java", *QUICK, *(f"--add-opens=java.base/java.{package}=ALL-UNNAMED" for package in OPENED)]
        java += [f"-Djava.io.tmpdir={folder}", f"-Dlog4j.configurationFile={folder}/log4j2.properties", "-cp", path]
        subprocess.run([*java, "oracle.Oracle", answers, *seeds], check=True, timeout=TIMEOUT_S)


if __name__ == "__main__":
    main(*sys.argv[1:])
