"""Runs applications in tests. Their functions run in this process and the rest in ``millrace``, or all in a cluster."""

import json
import os
import shlex
import subprocess
from base64 import b64encode
from typing import Any, Literal

from millrace import services
from millrace.application import Application, Failed


def run(
    application: Application,
    *,
    args: list[str] | None = None,
    inputs: dict[str, dict[str, list[Any]]] | None = None,
    parallelism: int = 1,
    discard_instances: int | None = None,
    batch: int | None = None,
    lookups: dict[str, dict[str, tuple[int, str]]] | None = None,
    built: bool | None = None,
    origins: list[str] | None = None,
    values: Literal["json", "exact"] | None = None,
    sinks: list[str],
) -> dict[str, list[str]]:
    """Runs an application until its input ends, and returns the rows of the named sinks as text.

    ``inputs`` maps each source's name to its format and records: ``{"lines": {"text": ["to be"]}}``. The format is
    ``text``, ``json``, ``csv``, ``bytes``, or ``kafka`` for whole records. ``lookups`` maps each look-up's name to the
    status and body for each record.

    ``discard_instances`` is a seed for discarding instances at random, and ``batch`` limits the records in one call of
    a function. Neither may change the results.

    With ``built``, or ``MILLRACE_TEST_BUILT=1`` in the environment, the test builds the project in the current folder and
    runs its component in a cluster. ``discard_instances`` then sends it through a savepoint, and it may send requests
    to ``origins``. ``values`` overrides the setting in ``millrace.toml``.
    """
    command = shlex.split(os.environ.get("MILLRACE_HARNESS", "millrace test-harness"))
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, encoding="utf-8") as core:
        to_core, from_core = core.stdin, core.stdout
        assert to_core is not None
        assert from_core is not None

        def say(what: Any) -> None:
            print(json.dumps(what, allow_nan=False), file=to_core, flush=True)

        def request(text: str) -> str:
            say({"request": text})
            answer: dict[str, str] = json.loads(from_core.readline())
            if "error" in answer:
                raise services.ServiceError(answer["error"])
            return answer["ok"]

        services.request = request
        say(
            {
                "args": args or [],
                "inputs": {name: _encoded(given) for name, given in (inputs or {}).items()},
                "parallelism": parallelism,
                "discardInstances": discard_instances,
                "batch": batch,
                "lookups": lookups or {},
                "built": built,
                "origins": origins or [],
                "hasExactValues": values and values == "exact",
                "sinks": sinks,
            }
        )
        while line := from_core.readline():
            message = json.loads(line)
            if "done" in message:
                rows: dict[str, list[str]] = message["done"]["sinks"]
                return rows
            if "failed" in message:
                raise RuntimeError(message["failed"])
            try:
                build = message.get("build")
                say({"ok": application.call(*message["call"]) if build is None else application.build(build)})
            except Failed as error:
                say({"error": error.value})
    raise RuntimeError(f"{command[0]} exited without a result")


def _encoded(given: dict[str, list[Any]]) -> dict[str, list[Any]]:
    return {kind: [b64encode(row).decode() for row in rows] if kind == "bytes" else rows for kind, rows in given.items()}
