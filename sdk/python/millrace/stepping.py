"""An application that a test runs step by step."""

import json
from collections.abc import Callable
from datetime import datetime
from typing import Any, NamedTuple, TypeAlias

from millrace import harness
from millrace.values import Values, any_digits
from millrace.windows import Clock, time_ms

Rows: TypeAlias = dict[str, list[str]]


class Stored(NamedTuple):
    """A stored value."""

    uid: str
    name: str
    """The state's name; ``"state"`` for that of ``fold`` and ``context.state``."""
    key: Any
    entry: Any
    """The key in a map state or the position in a list state, and otherwise None."""
    value: Any


class Timer(NamedTuple):
    """A timer that is set."""

    uid: str
    key: Any
    clock: Clock
    time: int


class Job:
    """An application that waits for the test. Each step returns the rows that it has added to each sink, as text."""

    def __init__(self, order: Callable[[Any], Any], opened: dict[str, Any], values: Values) -> None:
        self._order = order
        self._last = opened
        self._values = values

    def push(self, source: str, records: dict[str, list[Any]], *, timestamp: float | datetime | None = None) -> Rows:
        """Lets a source emit records, which are given as in ``run``: ``{"text": ["to be"]}``."""
        at = None if timestamp is None else time_ms(timestamp)
        return self._step({"push": {"source": source, "input": harness.encoded(records), "timestamp": at}})

    def watermark(self, time: float | datetime) -> Rows:
        """Advances event time."""
        return self._step({"watermark": time_ms(time)})

    def clock(self, time: float | datetime) -> Rows:
        """Advances processing time, which starts at 0."""
        return self._step({"clock": time_ms(time)})

    def end(self) -> Rows:
        """Ends all input."""
        return self._step("end")

    @property
    def state(self) -> list[Stored]:
        """The values that the operators have stored."""
        return [
            Stored(row["uid"], row["name"], self._key(row["key"]), self._key(row["entry"]), self._read(row["value"]))
            for row in self._last["state"]
        ]

    @property
    def timers(self) -> list[Timer]:
        """The timers that are set."""
        return [Timer(row["uid"], self._key(row["key"]), row["clock"], row["time"]) for row in self._last["timers"]]

    def _step(self, step: Any) -> Rows:
        self._last = self._order(step)
        rows: Rows = self._last["sinks"]
        return rows

    def _read(self, stored: Any) -> Any:
        with any_digits():
            return self._values.read(json.dumps(stored, ensure_ascii=False))

    def _key(self, stored: Any) -> Any:
        return self._values.key_of(self._read(stored))
