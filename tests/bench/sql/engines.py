"""Both engines, each as one process that runs all queries at parallelism 1 with its state in memory."""

import shutil
import subprocess
import time
from pathlib import Path

import flink
from answers import Answer
from subjects import Cluster
from suite import HERE, Query, write

JOB_TIMEOUT_S = 1800
# Millrace would finish most runs before a checkpoint at Flink's interval. Flink copies its whole heap state for each.
MILLRACE_CHECKPOINT_INTERVAL = "1 s"
FLINK_CHECKPOINT_INTERVAL = "5 s"
# For the jobs of workloads.py: so long that the number of checkpoints hardly depends on the machine. Each job ends with one.
JOB_CHECKPOINT_INTERVAL = "30 s"
# The collector with the least work, a heap in which it seldom runs, and compiler threads whose time stays visible.
JVM = ["-XX:+UseParallelGC", "-Xms6g", "-Xmx6g", "-Xmn3g", "-XX:+AlwaysPreTouch", "-XX:+UseTransparentHugePages"]
JVM += ["-XX:-UseDynamicNumberOfCompilerThreads"]
# The optimising compiler skips Flink's planner, or else the operators would wait behind it during a short run.
JVM += ["-XX:+UnlockDiagnosticVMOptions", f"-XX:CompilerDirectivesFile={HERE / 'compiler.json'}", "-XX:-DisplayVMOutput"]
FLINK_OPTIONS = {
    "state.backend.type": "hashmap",
    "pipeline.object-reuse": "true",
    # As in the suite. Without it, Flink 2.3 also forgets to retract in q9 (FLINK-40368).
    "table.exec.mini-batch.enabled": "true",
    "table.exec.mini-batch.allow-latency": "2 s",
    "table.exec.mini-batch.size": "50000",
    # The suite turns it on against skew between subtasks. With one subtask it only adds work.
    "table.optimizer.distinct-agg.split.enabled": "false",
    "execution.checkpointing.interval": FLINK_CHECKPOINT_INTERVAL,
}
MANIFEST = """[application]
name = "{name}"
version = "0.1.0"
entry = "query"

[components.query]
path = "query.wasm"
runtime = "sql"
files = ["query.sql"]
"""
FUNCTIONS = """
[components.functions]
path = "functions.wasm"
build = ["cargo", "rustc", "--release", "--crate-type", "cdylib"]
artifact = "functions.wasm"
"""


def call(*command: str | Path, folder: Path | None = None) -> None:
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=JOB_TIMEOUT_S, check=False)
    if done.returncode:
        raise RuntimeError(f"{' '.join(map(str, command))} has failed:\n{done.stdout}{done.stderr}")


class Flink:
    def __init__(self, folder: Path, port: int, options: dict[str, str], is_measured: bool) -> None:
        self.folder = folder
        options = FLINK_OPTIONS | {"execution.checkpointing.dir": (folder / "checkpoints").as_uri()} | options
        self.settings = "".join(f"SET '{key}' = '{value}';\n" for key, value in options.items())
        (folder / "META-INF/services").mkdir(parents=True)
        (folder / "META-INF/services/org.apache.flink.table.factories.Factory").write_text("Tables\n")
        sources = [HERE / "Runner.java", HERE / "Tables.java", HERE / "Events.java", flink.ORACLE]
        self.jvm = flink.Flink(folder, sources, JVM if is_measured else ["-Xms1g", *flink.QUICK], port)

    def seconds(self, query: Query, values: dict[str, str]) -> float:
        script = write(self.folder / "query.sql", self.settings + query.insert("flink"), values)
        return float(self.jvm.ask(f"time {script}", JOB_TIMEOUT_S))

    def job_seconds(self, text: str) -> float:
        interval = f"SET 'execution.checkpointing.interval' = '{JOB_CHECKPOINT_INTERVAL}';\n"
        script = write(self.folder / "query.sql", self.settings + interval + text, {})
        return float(self.jvm.ask(f"time {script}", JOB_TIMEOUT_S))

    def rows(self, query: Query, values: dict[str, str]) -> Answer:
        script = write(self.folder / "query.sql", self.settings + query.select("flink"), values)
        return Answer.parse(Path(self.jvm.ask(f"rows {script}", JOB_TIMEOUT_S)).read_text())

    def close(self) -> None:
        self.jvm.close()


class Millrace:
    def __init__(self, folder: Path, cluster: Cluster, builder: Path) -> None:
        self.folder = folder
        self.cluster = cluster
        self.builder = builder
        self.bundles: dict[str, Path] = {}

    def bundle(self, query: Query) -> Path:
        if query.name not in self.bundles:
            project = self.folder / ("functions" if query.has_function else "query")
            if query.has_function:
                # A project has its own copy of the SDK, which has to be the builder's.
                shutil.rmtree(project, ignore_errors=True)
                call(self.builder, "new", "--lang", "rust", project.name, folder=self.folder)
                shutil.copy2(HERE / "functions.rs", project / "src/lib.rs")
            project.mkdir(exist_ok=True)
            (project / "millrace.toml").write_text(MANIFEST.format(name=query.name) + FUNCTIONS * query.has_function)
            (project / "query.sql").write_text(query.insert("millrace"))
            call(self.builder, "build", project, "--output", self.folder)
            self.bundles[query.name] = self.folder / f"{query.name}.mrb"
        return self.bundles[query.name]

    def processor_seconds(self) -> float:
        """Leaves out child processes, which only compile."""
        # Linux's clock of another process's processor time.
        return time.clock_gettime(~self.cluster.pid << 3 | 2)

    def job_seconds(self, text: str, parallelism: int = 1, checkpoint_interval: str = "") -> tuple[float, float]:
        """Returns the processor time of a script, and the elapsed time."""
        script = write(self.folder / "job.sql", text, {})
        interval = checkpoint_interval or JOB_CHECKPOINT_INTERVAL
        options = [f"-Dexecution.checkpointing.interval={interval}", "-Drestart-strategy.type=none"]
        before = self.processor_seconds()
        began = time.monotonic()
        call(self.cluster.binary, "sql", "-m", self.cluster.address, "-p", str(parallelism), "-f", script, *options)
        return self.processor_seconds() - before, time.monotonic() - began

    def seconds(self, query: Query, values: dict[str, str]) -> float:
        bundle = self.bundle(query)
        script = query.insert("millrace")
        arguments = [word for name, value in values.items() if f"${{{name}}}" in script for word in (f"--{name}", value)]
        options = ["-m", self.cluster.address, "-p", "1", f"-Dexecution.checkpointing.interval={MILLRACE_CHECKPOINT_INTERVAL}"]
        before = self.processor_seconds()
        call(self.cluster.binary, "run", *options, bundle, "--", *arguments)
        return self.processor_seconds() - before

    def rows(self, query: Query, values: dict[str, str]) -> Answer:
        script = write(self.folder / f"{query.name}.sql", query.select("millrace"), values)
        return self.cluster.answer(script, 1, *(["--functions", str(self.bundle(query))] if query.has_function else []))
