"""The conversation with ``millrace test-harness``, which runs the core while this process runs the functions."""

import json
import os
import shlex
import subprocess
from base64 import b64encode
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from millrace import services
from millrace.application import Application, Failed
from millrace.values import any_digits

Answer = Callable[[dict[str, Any]], str]


@contextmanager
def started(answer: Answer) -> Iterator[Callable[[Any], Any]]:
    """Starts the harness. Yields a function that sends it an order, answers its calls, and returns its result."""
    command = shlex.split(os.environ.get("MILLRACE_HARNESS", "millrace test-harness"))
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, encoding="utf-8") as core:
        to_core, from_core = core.stdin, core.stdout
        assert to_core is not None
        assert from_core is not None
        has_failed = False

        def say(what: Any) -> None:
            print(json.dumps(what, allow_nan=False), file=to_core, flush=True)

        def request(text: str) -> str:
            say({"request": text})
            reply: dict[str, str] = json.loads(from_core.readline())
            if "error" in reply:
                raise services.ServiceError(reply["error"])
            return reply["ok"]

        def order(what: Any) -> Any:
            nonlocal has_failed
            if has_failed:
                raise RuntimeError("the application has failed in an earlier step")
            services.request = request
            say(what)
            while line := from_core.readline():
                with any_digits():
                    message = json.loads(line)
                if "done" in message:
                    return message["done"]
                if "failed" in message:
                    has_failed = True
                    raise RuntimeError(message["failed"])
                try:
                    say({"ok": answer(message)})
                except Failed as error:
                    say({"error": error.value})
            raise RuntimeError(f"{command[0]} exited without a result")

        yield order


def serving(application: Application) -> Answer:
    """Returns what answers the harness for an application."""
    return lambda message: application.build(message["build"]) if "build" in message else application.call(*message["call"])


def encoded(given: dict[str, list[Any]]) -> dict[str, list[Any]]:
    """Returns the records of a source as the harness takes them."""
    return {kind: [b64encode(row).decode() for row in rows] if kind == "bytes" else rows for kind, rows in given.items()}
