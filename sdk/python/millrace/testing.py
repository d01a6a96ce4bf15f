"""Runs applications in tests, without a cluster. Their functions run in this process, the rest in ``millrace``."""

import json
import os
import shlex
import subprocess
from typing import Any

from millrace.application import Application, Failed


def run(
    application: Application,
    *,
    args: list[str] | None = None,
    inputs: dict[str, dict[str, list[Any]]] | None = None,
    parallelism: int = 1,
    discard_instances: int | None = None,
    sinks: list[str],
) -> dict[str, list[str]]:
    """Runs an application until its input ends, and returns the rows of the named sinks as text.

    ``inputs`` maps each source's name to its format and records: ``{"lines": {"text": ["to be"]}}``. The format is
    ``text``, ``json`` or ``csv``.

    ``discard_instances`` is a seed for discarding instances at random. Discarding must not change the results.
    """
    command = shlex.split(os.environ.get("MILLRACE_HARNESS", "millrace test-harness"))
    told = {"args": args or [], "inputs": inputs or {}, "parallelism": parallelism, "sinks": sinks}
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, encoding="utf-8") as core:
        assert core.stdin is not None
        assert core.stdout is not None

        def say(what: Any) -> None:
            print(json.dumps(what), file=core.stdin, flush=True)

        say({**told, "discardInstances": discard_instances})
        for line in core.stdout:
            question = json.loads(line)
            if "done" in question:
                rows: dict[str, list[str]] = question["done"]["sinks"]
                return rows
            if "failed" in question:
                raise RuntimeError(question["failed"])
            try:
                build = question.get("build")
                say({"ok": application.call(*question["call"]) if build is None else application.build(build)})
            except Failed as error:
                say({"error": error.value})
    raise RuntimeError(f"{command[0]} exited without a result")
