"""The contexts of functions."""

import math
from copy import deepcopy
from datetime import datetime
from typing import Any, NamedTuple, TypeVar, overload

from millrace.states import BroadcastState, ListState, MapState, State, StoredList, StoredMap
from millrace.tags import ATOMS, is_flat_tuple
from millrace.values import Values
from millrace.windows import Clock, is_processing_time, time_ms

K = TypeVar("K")
V = TypeVar("V")


class Subtask(NamedTuple):
    """The subtask for which an operator is opened."""

    number: int
    """From 0."""
    parallelism: int
    max_parallelism: int


class Context:
    """The context of a function without a key."""

    # Only the attributes that a function adds are in `__dict__`.
    __slots__ = ("__dict__", "_accumulated", "_added", "_handles", "_is_broadcast", "_sides", "_values", "_views", "timestamp")

    def __init__(self, values: Values, handles: dict[str, str] | None = None) -> None:
        self.timestamp: int | None = None
        """The timestamp of the record being handled, in milliseconds since 1970, or None if it has none."""
        self._values = values
        self._handles = handles or {}
        self._views: dict[str, StoredList[Any] | StoredMap[Any, Any]] = {}
        self._is_broadcast = False
        self._sides: list[list[Any]] = []
        self._accumulated: dict[str, list[Any]] = {}
        self._added: list[list[Any]] = []

    @overload
    def __getitem__(self, state: MapState[K, V] | BroadcastState[K, V]) -> StoredMap[K, V]: ...
    @overload
    def __getitem__(self, state: ListState[V]) -> StoredList[V]: ...
    def __getitem__(self, state: State) -> Any:
        """Returns a named state, which is valid until the function returns."""
        if state.name not in self._views:
            if state.name not in self._handles:
                raise KeyError(f"the state {state.name!r} is not among the `states` of this operator")
            place = f"{self._handles[state.name]},{self._key_text() if state.is_keyed else 'null'}"
            read_only = state.name if isinstance(state, BroadcastState) and not self._is_broadcast else None
            is_list = isinstance(state, ListState)
            self._views[state.name] = StoredList(self._values, place) if is_list else StoredMap(self._values, place, read_only)
        return self._views[state.name]

    def _key_text(self) -> str:
        raise TypeError("this record has no key, so it has only broadcast and operator state")

    def _emitted(self, records: Any) -> list[list[Any]]:
        """Ends the call for one record. Returns what the function has returned or yielded, and its side outputs."""
        freeze = self._values.record
        outputs = [[freeze(record)] for record in records or ()]
        if self._sides:
            outputs += self._sides
            self._sides = []
        while self._views:
            self._views.popitem()[1]._end()
        if self.__dict__:
            self.__dict__.clear()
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
        known = self._accumulated.setdefault(name, [name, kind, None, 1])
        if known[1] != kind:
            raise ValueError(f"accumulator '{name}' is used as two kinds; give each its own name")
        if kind in ("sum", "average"):
            # A sum of floats depends on how they are grouped, so only the core adds them.
            self._added.append([name, kind, number, 1])
        elif known[2] is None:
            known[2] = int(number) if kind == "count" else number
            self._added.append(known)
        elif kind == "count":
            known[2] += int(number)
        else:
            known[2] = min(known[2], number) if kind == "minimum" else max(known[2], number)


class KeyedContext(Context):
    """The context of a function with state and timers for each key."""

    __slots__ = ("_frozen", "_has_state", "_keys", "_large", "_place", "_timers", "_used", "now", "watermark")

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
        self._has_state = False
        """Whether the function has used the state for this record."""
        self._frozen: dict[int, Any] = {}
        """The states as the last records have left them, except for those in ``_large`` and those that need no copy."""
        self._large: set[int] = set()
        self._timers: list[list[Any]] = []

    def _here(self) -> int:
        if self._place is None:
            raise TypeError("a broadcast record has no key, so it has no timers, and only broadcast and operator state")
        return self._place

    def _key_text(self) -> str:
        return self._values.write(self._keys[self._here()][2])

    @property
    def key(self) -> Any:
        """The key of the record or timer being handled."""
        key = self._values.key_of(self._keys[self._here()][0])
        return key if type(key) in ATOMS or is_flat_tuple(key) else deepcopy(key)

    @property
    def state(self) -> Any:
        """The state of the key; None if it has none. It may be changed in place or replaced."""
        # A state that was read is always returned to the core, because it may have been changed in place.
        place = self._here()
        if not self._has_state:
            self._has_state = True
            self._used.setdefault(place, False)
            if place in self._frozen:
                self._keys[place][1], is_large = self._values.restored(self._frozen[place])
                if is_large:
                    self._large.add(place)
        return self._keys[place][1]

    @state.setter
    def state(self, value: Any) -> None:
        place = self._here()
        self._has_state = self._used[place] = True
        self._keys[place][1] = value

    def _keep_state(self) -> None:
        """Ends the use of the state for one record."""
        self._has_state = False
        place = self._here()
        state, before = self._keys[place][1], self._frozen.pop(place, None)
        if type(state) not in ATOMS and place not in self._large:
            self._frozen[place] = self._values.state(state)
            # The core cannot see a change that a later record undoes, but it renews the time to live.
            if before is not None and not self._used[place]:
                self._used[place] = before != self._frozen[place]

    def set_timer(self, at: float | datetime, clock: Clock = "event") -> None:
        """Sets a timer for the key, in milliseconds since 1970. A timer that is set twice fires once."""
        self._change_timer(at, clock, is_set=True)

    def delete_timer(self, at: float | datetime, clock: Clock = "event") -> None:
        """Deletes a timer of the key, if it is set."""
        self._change_timer(at, clock, is_set=False)

    def _change_timer(self, at: float | datetime, clock: Clock, *, is_set: bool) -> None:
        self._timers.append([self._here(), "processing" if is_processing_time(clock) else "event", time_ms(at), is_set])
