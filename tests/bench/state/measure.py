#!/usr/bin/env python3
"""Measures large state with a checkpoint each second, beside Apache Flink. Prints a line of JSON for each case."""

import argparse
import itertools
import json
import os
import re
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

from servers import Standalone, storage, until

HERE = Path(__file__).resolve().parent
TARGET = HERE.parents[2] / "target"
FLINK = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "millrace/flink-2.3.0/lib")

COMMON = {"execution.checkpointing.interval": "1 s", "restart-strategy.type": "none"}
RECORDS_PER_KEY = 2

# Recovery ends when the job has processed this many records, spread over this many keys.
RECORDS_AFTER_RESTORE = 1_000_000
KEYS_AFTER_RESTORE = 1000

Row = dict[str, Any]


def cost(cluster: Standalone, query: str, records: int) -> Row:
    cluster.run_to_end(f"{query} --events 100")
    return {
        "us_a_record": round(cluster.run_to_end(f"{query} --events {records}") / records * 1e6, 2),
        "peak_mb": cluster.peak_mb(),
    }


def recovery(cluster: Standalone, query: str, keys: int) -> Row:
    job = cluster.run(f"{query} --again {KEYS_AFTER_RESTORE}")

    def has_counted(records: int, parallelism: int) -> bool:
        vertex = cluster.details(job)["vertices"][-1]
        if (vertex["parallelism"], vertex["status"]) != (parallelism, "RUNNING"):
            return False
        # These metrics are at most 0.4 s old, and those of the job's details up to 5 s.
        return any(it["sum"] > records for it in cluster.call(f"{job}/vertices/{vertex['id']}/subtasks/metrics?get=numRecordsIn"))

    def seconds_until_back(began: float, parallelism: int) -> float:
        until(lambda: has_counted(RECORDS_AFTER_RESTORE, parallelism))
        return round(time.monotonic() - began, 2)

    until(lambda: has_counted(keys, 1), 0.2)
    completed = cluster.call(f"{job}/checkpoints")["counts"]["completed"]
    until(lambda: cluster.call(f"{job}/checkpoints")["counts"]["completed"] > completed + 2)
    row = {"state_mb": cluster.call(f"{job}/checkpoints")["latest"]["completed"]["state_size"] // 10**6}
    cluster.kill()
    began = time.monotonic()
    cluster.start()
    row["recovery_s"] = seconds_until_back(began, 1)
    vertices = [vertex["id"] for vertex in cluster.details(job)["vertices"]]
    began = time.monotonic()
    cluster.call(
        f"{job}/resource-requirements", {it: {"parallelism": {"lowerBound": 2, "upperBound": 2}} for it in vertices}, "PUT"
    )
    row["rescale_s"] = seconds_until_back(began, 2)
    # This time the tasks have not waited for the compiler.
    times = [it["timestamps"] for it in cluster.call(f"{job}/vertices/{vertices[-1]}/subtasktimes")["subtasks"]]
    return row | {"restore_s": max(it["RUNNING"] - it["INITIALIZING"] for it in times) / 1000}


def build_flinks_program() -> str:
    """Returns its class path."""
    folder = TARGET / "flink-state"
    subprocess.run(
        ["mvn", "--batch-mode", "--quiet", "dependency:copy-dependencies", f"-DoutputDirectory={folder}"], cwd=HERE, check=True
    )
    subprocess.run(["javac", "-proc:none", "-cp", f"{FLINK}/*", "-d", str(folder), str(HERE / "Keys.java")], check=True)
    return f"{folder}:{FLINK}/*:{folder}/*"


def flink(class_path: str, options: dict[str, str], keys: int, order: str) -> Row:
    hosts = ["rest.bind-address", "rest.address", "jobmanager.bind-host", "taskmanager.bind-host", "taskmanager.host"]
    options = (
        options
        | dict.fromkeys(hosts, "127.0.0.1")
        | {"execution.checkpointing.incremental": "true", "pipeline.object-reuse": "true"}
    )
    # Millrace has 64 MB for its backend and 32 MB for the guest's cache.
    options |= {"taskmanager.memory.managed.size": "96m", "s3.endpoint.region": "us-east-1"}
    command = ["java", "-Xmx1g", "-XX:+UseParallelGC", "-cp", class_path, "Keys", str(keys), str(RECORDS_PER_KEY * keys), order]
    command += [f"{name}={value}" for name, value in options.items()]
    environment = os.environ | {"AWS_EC2_METADATA_DISABLED": "true"}
    with tempfile.NamedTemporaryFile() as output, subprocess.Popen(command, env=environment, stdout=output) as java:

        def results() -> list[str]:
            return re.findall(r"^([0-9.]+)\n", Path(output.name).read_text(), re.MULTILINE)

        try:
            until(lambda: java.poll() is not None or results(), 1)
            (printed,) = results()
        finally:
            # After a job with ForSt, the JVM hangs as it exits.
            java.kill()
    return {"us_a_record": round(float(printed) / keys / RECORDS_PER_KEY * 1e6, 2)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--binary", type=Path, default=TARGET / "release/millrace")
    parser.add_argument("--bundle", type=Path, default=TARGET / "bundles/nexmark.mrb")
    parser.add_argument("--keys", type=int, nargs="*", default=[2_000_000, 20_000_000], help="Flink gets only the first number")
    parser.add_argument("--padding", type=int, help="further bytes in each of Millrace's values")
    parser.add_argument("--timers", type=int, default=100_000_000, help="how many are set and then fired")
    for name, choices in {
        "--storage": ["folder", "s3"],
        "--order": ["ascending", "random", "zipf"],
        "--backend": ["hashmap", "disk"],
        "--flink": ["rocksdb", "forst"],
        "--measure": ["cost", "recovery"],
    }.items():
        parser.add_argument(name, nargs="*", choices=choices, default=choices)
    wanted = parser.parse_args()
    class_path = build_flinks_program() if wanted.flink else ""
    for keys, kind, order in itertools.product(wanted.keys, wanted.storage, wanted.order):
        query = f"--query keys --keys {keys} --order {order}" + (f" --padding {wanted.padding}" if wanted.padding else "")
        for backend in wanted.backend + (wanted.flink if keys == wanted.keys[0] else []):
            with storage(kind) as stored:
                options, row = COMMON | stored | {"state.backend.type": backend}, {"keys": keys, "storage": kind, "order": order}
                if backend in wanted.flink:
                    row |= {"backend": f"Flink's {backend}"} | flink(class_path, options, keys, order)
                else:
                    with Standalone(wanted.binary, wanted.bundle, options | {"jobmanager.scheduler": "adaptive"}) as cluster:
                        row["backend"] = backend
                        row |= (
                            cost(cluster, f"{query} --again {keys}", RECORDS_PER_KEY * keys) if "cost" in wanted.measure else {}
                        )
                        row |= recovery(cluster, query, keys) if "recovery" in wanted.measure else {}
            print(json.dumps(row), flush=True)
    if wanted.timers:
        with Standalone(wanted.binary, wanted.bundle, COMMON | {"state.backend.type": "disk"}) as cluster:
            print(json.dumps({"timers": wanted.timers} | cost(cluster, "--query timers", wanted.timers)))


if __name__ == "__main__":
    main()
