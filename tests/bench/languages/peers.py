"""Runs a job without Millrace: on Bytewax, on Apache Flink, and as a plain loop in each language's own runtime."""

import shutil
import subprocess
import sys
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path

from clusters import CHECKPOINTS
from common import PROGRAMS, Program, Setting, kept_for, own_seconds, replace, run, stat_seconds
from inputs import input_of, large_count
from projects import Project

FLINK_PACKAGES = [f"api.common.{name}" for name in ("eventtime", "functions", "state", "typeinfo")] + ["util"]
FLINK_PACKAGES += [f"streaming.api.{name}" for name in ("datastream", "functions", "functions.windowing")]
FLINK_PACKAGES += [f"streaming.api.windowing.{name}" for name in ("assigners", "windows")]
BYTEWAX = "bytewax==0.21.1"


class Jvm:
    """Flink has its state on the heap, object reuse and the parallel collector."""

    def __init__(self, setting: Setting, job: str) -> None:
        home = kept_for("jvm", [f"{job}/peers", f"{job}/java"])
        path = f"{home}:{home}/jars/*"
        if not (home / "app/OnJvm.class").exists():
            shutil.copytree(PROGRAMS / job / "peers", home, dirs_exist_ok=True, copy_function=shutil.copyfile)
            shutil.copyfile(PROGRAMS / "flink-pom.xml", home / "pom.xml")
            source = f"{job.title()}.java"
            shutil.copyfile(PROGRAMS / job / "java/src/main/java/app" / source, home / source)
            imports = " ".join(f"import org.apache.flink.{name}.*;" for name in FLINK_PACKAGES)
            replace(home / source, "import millrace.api.*;", imports)
            run("mvn", "--batch-mode", "--quiet", "dependency:copy-dependencies", "-DoutputDirectory=jars", cwd=home)
            run("javac", "-proc:none", "-cp", path, "-d", home, *home.glob("*.java"))
        hosts = (
            "rest.address rest.bind-address jobmanager.rpc.address jobmanager.bind-host taskmanager.host taskmanager.bind-host"
        )
        ports = f"{setting.port + 1}-{setting.port + 8}" if setting.port else "0"
        options = [f"{name}=127.0.0.1" for name in hosts.split()] + [f"rest.bind-port={ports}", f"blob.server.port={ports}"]
        options += [CHECKPOINTS, "pipeline.object-reuse=true", "restart-strategy.type=none", "pekko.ask.timeout=10min"]
        command = [
            "java",
            "-XX:+UseParallelGC",
            "-Xms1g",
            "-Xmx1g",
            "-XX:+AlwaysPreTouch",
            "-XX:-UseDynamicNumberOfCompilerThreads",
        ]
        command += [f"-Djava.io.tmpdir={setting.folder}", "-cp", path, "app.OnJvm", *options]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def used(self) -> float:
        seconds = own_seconds(self.process.pid)
        for thread in Path(f"/proc/{self.process.pid}/task").iterdir():
            try:
                stat = (thread / "stat").read_text()
            except OSError:
                continue  # The compilers' threads never end.
            seconds -= stat_seconds(stat, 11) if " CompilerThre" in stat else 0
        return seconds

    def job(self, engine: str, source: Path, target: Path) -> float:
        assert self.process.stdout
        began = self.used()
        print(engine, source, target, sep="\t", file=self.process.stdin, flush=True)
        if not self.process.stdout.readline():
            sys.exit("the JVM has ended")
        return self.used() - began

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


def peers(setting: Setting, project: Project, stack: ExitStack) -> dict[str, tuple[Program, int]]:
    """Returns what a language's users have without Millrace, each with the size of its large input."""
    programs = PROGRAMS / project.job
    slow = large_count(project.job, is_fast=False)
    fast = large_count(project.job, is_fast=True)

    match project.language:
        case "python":
            home = kept_for("bytewax", [], BYTEWAX + sys.version)
            if not any(home.glob("lib/*/site-packages/bytewax")):
                run(sys.executable, "-m", "venv", home)
                run(home / "bin/pip", "install", "--disable-pip-version-check", BYTEWAX)
            return {
                "Bytewax": (partial(run, home / "bin/python", programs / "peers/on_bytewax.py"), slow),
                "CPython": (partial(run, sys.executable, programs / "python/plain.py"), fast),
            }
        case "js":
            return {"Node": (partial(run, "node", programs / "js/native.mjs"), fast)}
        case "go":
            run("go", "build", "-o", project.home / "native", "./native", cwd=project.folder)
            return {"native": (partial(run, project.home / "native"), fast)}
        case "java" | "rust":
            jvm = stack.enter_context(closing(Jvm(setting, project.job)))
            found: dict[str, tuple[Program, int]] = {"Flink": (partial(jvm.job, "flink"), fast)}
            if project.language == "java" and not setting.is_quick:
                found["JVM"] = partial(jvm.job, "loop"), fast

            # These runs let the JVM compile the code.
            for name, (program, _) in [*found.items()] * 2:
                input_of(project.job, fast).seconds(name, program)
            return found
    return {}
