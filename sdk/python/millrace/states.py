"""Named states, whose entries are read and written one by one. Their size does not slow a function down."""

from collections.abc import ItemsView, Iterable, Iterator, MutableMapping, ValuesView
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, ClassVar, Generic, TypeVar

from millrace import services, tags
from millrace.tags import ATOMS
from millrace.values import Values
from millrace.watcher import Watcher, text_of
from millrace.windows import length_ms

K = TypeVar("K")
V = TypeVar("V")

_SAMPLED_AT_EACH_END = 16
_SAMPLED_MAX = 256
"""The limits of the check for lost changes, in elements of a list: for one loop, and for one event."""


@dataclass(frozen=True)
class State:
    """Describes a state. A function lists it in ``states``, and gets it by ``context[state]``."""

    kind: ClassVar[str]
    is_keyed: ClassVar[bool] = True
    name: str
    ttl: timedelta | None = None
    """Each entry expires this long after it was last written."""

    def _plan(self) -> dict[str, Any]:
        return {"name": self.name, "kind": self.kind, "ttlMs": None if self.ttl is None else length_ms(self.ttl)}


class MapState(State, Generic[K, V]):
    """A ``dict`` for each key: Flink's ``MapState``."""

    kind = "map"


class ListState(State, Generic[V]):
    """A list for each key: Flink's ``ListState``."""

    kind = "list"


class BroadcastState(State, Generic[K, V]):
    """A ``dict`` that every subtask has. Only the function of a broadcast stream may change it."""

    kind = "broadcast"
    is_keyed = False


class OperatorListState(ListState[V]):
    """A list for each subtask: Flink's operator state. A restore spreads all elements over the subtasks."""

    kind = "operatorList"
    is_keyed = False

    def _plan(self) -> dict[str, Any]:
        if self.ttl is not None:
            raise TypeError(f"the state {self.name!r} is not keyed state, so it cannot have a ttl")
        return super()._plan()


class UnionListState(OperatorListState[V]):
    """A list for each subtask. A restore gives every subtask the elements of all: Flink's union state."""

    kind = "unionList"


class _Stored:
    def __init__(self, values: Values, place: str) -> None:
        self._values = values
        self._place = place

    def _ask(self, operation: str, *texts: str) -> str:
        return services.request(f'{{"{operation}":[{",".join((self._place, *texts))}]}}')

    def _text(self, value: Any) -> str:
        return self._values.write(self._values.state(value))

    def __bool__(self) -> bool:
        return self._ask("isEmpty") == "false"

    def _end(self) -> None:
        """Called when the function returns."""


class StoredList(_Stored, Generic[V]):
    """The list of the current key or subtask. Its elements are copies: to change one, ``replace`` the list."""

    def __init__(self, values: Values, place: str, name: str, watcher: Watcher | None) -> None:
        super().__init__(values, place)
        self._name = name
        self._watcher = watcher
        self._sampled: list[tuple[V, bytes | None]] = []
        """Mutable elements that the function has read, each with its text at that time."""

    def append(self, value: V) -> None:
        """Adds an element, without reading the others."""
        self._ask("add", self._text(value))

    def extend(self, values: Iterable[V]) -> None:
        """Adds elements."""
        for value in list(values):
            self.append(value)

    def clear(self) -> None:
        """Removes all elements."""
        self._ask("clear")
        self._sampled.clear()

    def replace(self, values: Iterable[V]) -> None:
        """Replaces all elements."""
        values = list(values)
        self.clear()
        self.extend(values)

    def __iter__(self) -> Iterator[V]:
        elements = self._values.read(self._ask("elements"))
        if elements and self._watcher is not None and self._watcher.take_sample(self._name):
            # Functions mostly change the oldest elements, the newest or all of them.
            ends = elements[:_SAMPLED_AT_EACH_END] + elements[_SAMPLED_AT_EACH_END:][-_SAMPLED_AT_EACH_END:]
            if len(self._sampled) < _SAMPLED_MAX:
                self._sampled += [(element, text_of(element, self._values)) for element in ends if type(element) not in ATOMS]
        yield from elements

    def __len__(self) -> int:
        return len(self._values.read(self._ask("elements")))

    def __repr__(self) -> str:
        return repr([*self.__iter__()])

    def _end(self) -> None:
        if self._watcher is not None and any(text_of(element, self._values) != text for element, text in self._sampled):
            self._watcher.warn(
                f"The state is {self._name!r}",
                "a change to an element of a list state is lost, because the element is a copy. "
                "To update the state, pass the elements to `replace`",
            )


class StoredMap(_Stored, MutableMapping[K, V]):
    """The map of the current key. A value may be changed in place until the function returns.

    Entries are in the order of their keys' JSON, not of their insertion. ``len`` and loops read the whole map.
    """

    def __init__(self, values: Values, place: str, read_only: str | None) -> None:
        super().__init__(values, place)
        self._read_only = read_only
        self._lent: dict[str, tuple[str, V]] = {}
        """The mutable values that the function holds, by the texts of their keys, each with its text as stored."""

    def _key(self, key: K) -> str:
        return self._values.write(tags.canonical(self._values.key(key)))

    def _change(self, operation: str, *texts: str) -> None:
        if self._read_only:
            raise TypeError(
                f"the broadcast state {self._read_only!r} can be changed only by the function of the broadcast stream"
            )
        self._ask(operation, *texts)

    def _lend(self, key: str, value: V) -> V:
        if type(value) in ATOMS:
            return value
        if key not in self._lent:
            self._lent[key] = (self._text(value), value)
        return self._lent[key][1]

    def __getitem__(self, key: K) -> V:
        text = self._key(key)
        if text in self._lent:
            return self._lent[text][1]
        for value in self._values.read(self._ask("get", text)):
            return self._lend(text, value)
        raise KeyError(key)

    def __setitem__(self, key: K, value: V) -> None:
        text = self._key(key)
        self._change("put", text, self._text(value))
        self._lent.pop(text, None)
        self._lend(text, value)

    def __delitem__(self, key: K) -> None:
        if key not in self:
            raise KeyError(key)
        self._change("remove", self._key(key))
        self._lent.pop(self._key(key), None)

    def clear(self) -> None:
        """Removes all entries."""
        self._change("clear")
        self._lent.clear()

    def _entries(self) -> list[tuple[K, V]]:
        return [(self._values.key_of(key), value) for key, value in self._values.read(self._ask("entries"))]

    def __iter__(self) -> Iterator[K]:
        return (key for key, _ in self._entries())

    def __len__(self) -> int:
        return len(self._entries())

    def _items(self) -> Iterator[tuple[K, V]]:
        return ((key, self._lend(self._key(key), value)) for key, value in self._entries())

    def items(self) -> ItemsView[K, V]:
        """Returns the entries. A loop over them takes one request."""
        return _Items(self)

    def values(self) -> ValuesView[V]:
        """Returns the values. A loop over them takes one request."""
        return _Values(self)

    def __repr__(self) -> str:
        return repr(dict(self._items()))

    def _end(self) -> None:
        for key, (stored, value) in self._lent.items():
            if (text := self._text(value)) != stored:
                self._change("put", key, text)


class _Items(ItemsView[K, V]):
    _mapping: StoredMap[K, V]

    def __iter__(self) -> Iterator[tuple[K, V]]:
        return self._mapping._items()


class _Values(ValuesView[V]):
    _mapping: StoredMap[Any, V]

    def __iter__(self) -> Iterator[V]:
        return (value for _, value in self._mapping._items())
