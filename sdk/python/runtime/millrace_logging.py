"""Keeps ``logging.info`` from appearing as a warning. The task's log shows stderr as WARN, and stdout as INFO."""

import logging
import sys
from typing import Any

_original = logging.StreamHandler.emit


def _emit(handler: Any, record: logging.LogRecord) -> None:
    if record.levelno >= logging.WARNING or vars(handler).get("stream") is not sys.__stderr__:
        _original(handler, record)
        return

    handler.stream = sys.__stdout__
    try:
        _original(handler, record)
    finally:
        handler.stream = sys.__stderr__


class _LastResort(logging.Handler):
    """Shows the lines of a logger without handlers. Code for AWS Lambda only sets a level, because Lambda adds the handler."""

    def emit(self, record: logging.LogRecord) -> None:
        try:
            print(self.format(record), file=sys.stderr if record.levelno >= logging.WARNING else sys.stdout)
        except Exception:  # noqa: BLE001 - logging never raises
            self.handleError(record)


def install() -> None:
    """Replaces the method by which a ``StreamHandler`` writes, and the handler of last resort."""
    logging.lastResort = _LastResort(logging.INFO)
    logging.StreamHandler.emit = _emit  # type: ignore[method-assign,assignment]
