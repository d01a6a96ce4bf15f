"""The contexts of functions."""

import math
from collections.abc import Callable
from contextlib import suppress
from copy import deepcopy
from datetime import datetime, timedelta
from typing import Any, NamedTuple, TypeVar, overload

from millrace.entries import SMALL_BYTES_MAX, Cache, Entry
from millrace.states import BroadcastState, ListState, MapState, State, StoredList, StoredMap
from millrace.tags import ATOMS, is_flat_tuple
from millrace.values import Values
from millrace.watcher import Watcher
from millrace.windows import Clock, is_processing_time, length_ms, time_ms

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
    __slots__ = (
        "__dict__",
        "_accumulated",
        "_added",
        "_entry",
        "_is_broadcast",
        "_new_sides",
        "_place",
        "_sides",
        "_stores",
        "_values",
        "_views",
        "_watcher",
        "timestamp",
    )

    def __init__(self, values: Values, stores: dict[str, Any] | None = None, watcher: Watcher | None = None) -> None:
        self.timestamp: int | None = None
        """The timestamp of the record being handled, in milliseconds since 1970, or None if it has none."""
        self._values = values
        self._watcher = watcher if values.edition >= 2027 else None
        self._stores = stores or {}
        """The store of each named state, by its name."""
        self._views: dict[str, StoredList[Any] | StoredMap[Any, Any]] = {}
        self._is_broadcast = False
        self._place: int | None = None
        """The position of the current key in the operator's cache."""
        self._entry: Entry | None = None
        """The current key's state, once the function has used it for this event."""
        self._new_sides: list[tuple[str, Any]] = []
        self._sides: list[tuple[int, str, Any]] = []
        self._accumulated: dict[str, list[Any]] = {}
        self._added: list[list[Any]] = []

    @overload
    def __getitem__(self, state: MapState[K, V] | BroadcastState[K, V]) -> StoredMap[K, V]: ...
    @overload
    def __getitem__(self, state: ListState[V]) -> StoredList[V]: ...
    def __getitem__(self, state: State) -> Any:
        """Returns a named state, which is valid until the function returns."""
        name = state.name
        view = self._views.get(name)
        if view is not None:
            return view

        store = self._stores.get(name)
        if store is None:
            raise KeyError(f"the state {name!r} is not among the `states` of this operator")

        key = self._key_text() if state.is_keyed else None
        if isinstance(state, ListState):
            view = StoredList(store, key, name, self._watcher)
        else:
            view = StoredMap(store, key, None if state.is_keyed or self._is_broadcast else name)
        self._views[name] = view
        return view

    def _key_text(self) -> str | None:
        raise TypeError("this record has no key, so it has only broadcast and operator state")

    def _note_states(self, watcher: Watcher, function: Callable[..., Any]) -> None:
        """Shows the states that an event has used to the checks of a test."""
        owner = object() if self._entry is None else self._entry
        if self._entry is not None:
            watcher.note_state(function, self._entry.state, self._entry)

        for view in self._views.values():
            if isinstance(view, StoredMap):
                watcher.note_state(function, [value for _, value in view._lent.values()], owner)

    def _end_event(self, origin: int) -> None:
        """Collects the side outputs of an event, writes its named states, and removes attributes that it has added."""
        if self._new_sides:
            self._sides += [(origin, tag, record) for tag, record in self._new_sides]
            self._new_sides.clear()

        while self._views:
            self._views.popitem()[1]._end()

        self.__dict__.clear()

    def output(self, tag: str, value: Any) -> None:
        """Emits a record to a side output."""
        if not isinstance(tag, str):
            raise TypeError(f"the tag of a side output has to be a string, but is {tag!r}")
        self._new_sides.append((tag, self._values.record(value)))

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

    __slots__ = (
        "_before",
        "_entries",
        "_firing",
        "_has_ttl",
        "_large",
        "_stop_at",
        "_texts",
        "_timers",
        "_used",
        "now",
        "watermark",
    )

    def __init__(
        self,
        values: Values,
        watcher: Watcher,
        stores: dict[str, Any],
        cache: Cache,
        watermark: float | None,
        now: int,
        *,
        has_ttl: bool,
    ) -> None:
        super().__init__(values, stores, watcher)
        self.watermark = watermark
        """The operator's watermark, in milliseconds since 1970: records up to this time should have arrived.

        It is None before the first watermark, and infinity at the end of all input.
        """
        self.now = now
        """The wall clock, in milliseconds since 1970."""
        self._entries = cache.entries
        self._used = cache.used
        self._large = cache.large
        self._has_ttl = has_ttl
        self._before: Any = None
        """The object that the state was at the start of this event."""
        self._texts: dict[Entry, bytes] = {}
        """With a time to live: the states that this call has read again, as their first events left them."""
        self._timers: list[list[Any]] = []
        self._firing: list[Any] | None = None
        """The current event, if this call is for timers."""
        self._stop_at: float = math.inf
        """The call has to end before a timer at this time, because a handler has changed what fires from then on."""

    def _here(self) -> int:
        if self._place is None:
            raise TypeError("a broadcast record has no key, so it has no timers, and only broadcast and operator state")
        return self._place

    def _key_text(self) -> str | None:
        place = self._place
        return self._entries[self._here() if place is None else place].key_text

    @property
    def key(self) -> Any:
        """The key of the record or timer being handled."""
        key = self._entries[self._here()].key
        if type(key) in ATOMS:
            return key

        key = self._values.key_of(key)
        return key if is_flat_tuple(key) else deepcopy(key)

    @property
    def state(self) -> Any:
        """The state of the key; None if it has none. It may be changed in place or replaced."""
        entry = self._entry
        if entry is None:
            # Calls are most of this property's cost, so it makes them only if they have something to do.
            place = self._here() if self._place is None else self._place
            entry = self._entry = self._entries[place]
            if self._has_ttl and self._used[place] and not entry.is_written:
                self._look_for_change(entry)
            # A state that was read is always saved, because it may have been changed in place.
            self._used[place] = 1

            if entry.encoded is not None:
                entry.decode(self._values)
            self._before = entry.state
        return entry.state

    @state.setter
    def state(self, value: Any) -> None:
        entry = self._entry
        if entry is None:
            place = self._here()
            self._used[place] = 1
            entry = self._entry = self._entries[place]
            entry.encoded = self._before = None

        entry.is_written = True
        entry.state = value

    def _keep_state(self, entry: Entry) -> None:
        """Ends an event that has used the state."""
        self._entry = None
        is_replaced = entry.state is not self._before

        if (is_replaced or not self._values.shares_objects) and type(entry.state) not in self._values.storable_atoms:
            entry.separate(self._values, is_replaced=is_replaced)

        if entry.is_large and not self._values.shares_objects:
            self._large.add(entry)

    def _look_for_change(self, entry: Entry) -> None:
        """Notices a change in place that a later event undoes. It renews the time to live, but the core cannot see it."""
        if entry.is_written or (entry.encoded is None and type(entry.state) in ATOMS):
            return

        # Encoding a large state for each record would take too long.
        earlier = self._texts.get(entry)
        if earlier is not None and len(earlier) > SMALL_BYTES_MAX and self._values.is_exact:
            return

        text = self._texts[entry] = entry.encoded or self._values.encode_state(entry.state)
        entry.is_written = earlier is not None and text != earlier

    def _end_call(self) -> None:
        for entry in self._texts:
            # Saving the state fails too, with a better message.
            with suppress(Exception):
                self._look_for_change(entry)

    def set_timer(self, at: float | datetime, clock: Clock = "event") -> None:
        """Sets a timer for the key, in milliseconds since 1970. A timer that is set twice fires once."""
        self._change_timer(at, clock, is_set=True)

    def set_timer_after(self, duration: timedelta) -> int:
        """Sets a timer that fires after a duration on the wall clock.

        Returns its time, for ``delete_timer(time, "processing")``.
        """
        at = self.now + length_ms(duration)
        self.set_timer(at, "processing")
        return at

    def delete_timer(self, at: float | datetime, clock: Clock = "event") -> None:
        """Deletes a timer of the key, if it is set."""
        self._change_timer(at, clock, is_set=False)

    def _change_timer(self, at: float | datetime, clock: Clock, *, is_set: bool) -> None:
        place = self._here()
        clock = "processing" if clock != "event" and is_processing_time(clock) else "event"
        time = time_ms(at)
        self._timers.append([place, clock, time, is_set])

        firing = self._firing
        if firing is not None and clock == firing[3] and (is_set or time > firing[2]):
            self._stop_at = min(self._stop_at, time)
