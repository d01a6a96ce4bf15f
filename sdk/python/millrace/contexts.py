"""The contexts of functions."""

import math
from datetime import datetime
from typing import Any, TypeVar, overload

from millrace.states import BroadcastState, ListState, MapState, State, StoredList, StoredMap
from millrace.values import Values
from millrace.windows import Clock, is_processing_time

K = TypeVar("K")
V = TypeVar("V")


def time_ms(time: float | datetime) -> int:
    """Converts a time to whole milliseconds since 1970."""
    found = round(time.timestamp() * 1000) if isinstance(time, datetime) else int(time)
    if not -(2**63) <= found < 2**63:
        raise ValueError(f"a time has to be milliseconds since 1970, but is {time!r}")
    return found


class Context:
    """The context of a function without a key."""

    def __init__(self, values: Values, handles: dict[str, str] | None = None) -> None:
        self.timestamp: int | None = None
        """The timestamp of the record being handled, in milliseconds since 1970, or None if it has none."""
        self._values = values
        self._handles = handles or {}
        self._views: dict[str, StoredList[Any] | StoredMap[Any, Any]] = {}
        self._is_broadcast = False
        self._sides: list[list[Any]] = []
        self._accumulated: dict[str, list[Any]] = {}

    @overload
    def __getitem__(self, state: MapState[K, V] | BroadcastState[K, V]) -> StoredMap[K, V]: ...
    @overload
    def __getitem__(self, state: ListState[V]) -> StoredList[V]: ...
    def __getitem__(self, state: State) -> Any:
        """Returns a named state, which is valid until the function returns."""
        if state.name not in self._views:
            if state.name not in self._handles:
                raise KeyError(f"the state {state.name!r} is not among the `states` of this operator")
            is_shared = isinstance(state, BroadcastState)
            place = f"{self._handles[state.name]},{'null' if is_shared else self._key_text()}"
            read_only = state.name if is_shared and not self._is_broadcast else None
            is_list = isinstance(state, ListState)
            self._views[state.name] = StoredList(self._values, place) if is_list else StoredMap(self._values, place, read_only)
        return self._views[state.name]

    def _key_text(self) -> str:
        raise TypeError("this record has no key, so it has only broadcast state")

    def _emitted(self, records: Any) -> list[list[Any]]:
        """Ends the call for one record. Returns what the function has returned or yielded, and its side outputs."""
        freeze = self._values.record
        outputs = [[freeze(record)] for record in records or ()]
        if self._sides:
            outputs += self._sides
            self._sides = []
        while self._views:
            self._views.popitem()[1]._end()
        return outputs

    def output(self, tag: str, value: Any) -> None:
        """Emits a record to a side output."""
        if not isinstance(tag, str):
            raise TypeError(f"the tag of a side output has to be a string, but is {tag!r}")
        self._sides.append([self._values.record(value), None, tag])

    def count(self, name: str, by: int = 1) -> None:
        """Adds to a counter: an accumulator, which users see in the dashboard and as a metric."""
        self._add(name, "count", by)

    def sum(self, name: str, number: float) -> None:
        """Adds a number to an accumulator that shows the sum."""
        self._add(name, "sum", number)

    def minimum(self, name: str, number: float) -> None:
        """Adds a number to an accumulator that shows the minimum."""
        self._add(name, "minimum", number)

    def maximum(self, name: str, number: float) -> None:
        """Adds a number to an accumulator that shows the maximum."""
        self._add(name, "maximum", number)

    def average(self, name: str, number: float) -> None:
        """Adds a number to an accumulator that shows the average."""
        self._add(name, "average", number)

    def _add(self, name: str, kind: str, number: float) -> None:
        if not isinstance(name, str) or not math.isfinite(number := float(number)):
            raise ValueError(f"an accumulator needs a name and a finite number, but got {name!r} and {number!r}")
        known = self._accumulated.setdefault(name, [name, kind, None, 0])
        if known[1] != kind:
            raise ValueError(f"accumulator '{name}' is used as two kinds; give each its own name")
        known[3] += 1
        if known[2] is None:
            known[2] = number
        elif kind == "minimum":
            known[2] = min(known[2], number)
        elif kind == "maximum":
            known[2] = max(known[2], number)
        else:
            known[2] += number


class KeyedContext(Context):
    """The context of a function with state and timers for each key."""

    def __init__(self, values: Values, handles: dict[str, str], keys: list[list[Any]], watermark: float | None, now: int) -> None:
        super().__init__(values, handles)
        self.watermark = watermark
        """The operator's watermark, in milliseconds since 1970: records up to this time should have arrived.

        It is None before the first watermark, and infinity at the end of all input.
        """
        self.now = now
        """The wall clock, in milliseconds since 1970."""
        self._keys = keys
        self._place: int | None = None
        self._used: dict[int, bool] = {}
        self._timers: list[list[Any]] = []

    def _here(self) -> int:
        if self._place is None:
            raise TypeError("a broadcast record has no key, so it has no timers and only broadcast state")
        return self._place

    def _key_text(self) -> str:
        return self._values.write(self._keys[self._here()][2])

    @property
    def key(self) -> Any:
        """The key of the record or timer being handled."""
        return self._values.key_of(self._keys[self._here()][0])

    @property
    def state(self) -> Any:
        """The state of the key; None if it has none. It may be changed in place or replaced."""
        # A state that was read is always returned to the core, because it may have been changed in place.
        place = self._here()
        self._used.setdefault(place, False)
        return self._keys[place][1]

    @state.setter
    def state(self, value: Any) -> None:
        place = self._here()
        self._used[place] = True
        self._keys[place][1] = value

    def set_timer(self, at: float | datetime, clock: Clock = "event") -> None:
        """Sets a timer for the key, in milliseconds since 1970. A timer that is set twice fires once."""
        self._change_timer(at, clock, is_set=True)

    def delete_timer(self, at: float | datetime, clock: Clock = "event") -> None:
        """Deletes a timer of the key, if it is set."""
        self._change_timer(at, clock, is_set=False)

    def _change_timer(self, at: float | datetime, clock: Clock, *, is_set: bool) -> None:
        self._timers.append([self._here(), "processing" if is_processing_time(clock) else "event", time_ms(at), is_set])
