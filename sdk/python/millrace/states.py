"""Named states, whose entries are read and written one by one. Their size does not slow a function down."""

from collections.abc import ItemsView, Iterable, Iterator, MutableMapping, ValuesView
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, ClassVar, Generic, TypeVar, overload

from millrace.cached_stores import CachedListStore, CachedMapStore
from millrace.stores import Key, ListStore, MapStore
from millrace.tags import ATOMS, MARKER
from millrace.watcher import Watcher, text_of
from millrace.windows import length_ms

K = TypeVar("K")
V = TypeVar("V")
D = TypeVar("D")

_ABSENT: Any = object()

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


class StoredList(Generic[V]):
    """The list of the current key or subtask. Its elements are copies: to change one, ``replace`` the list."""

    def __init__(self, store: ListStore | CachedListStore, key: Key, name: str, watcher: Watcher | None) -> None:
        self._store = store
        self._key = key
        self._name = name
        self._watcher = watcher
        self._sampled: list[tuple[V, bytes | None]] = []
        """Mutable elements that the function has read, each with its text at that time."""

    def append(self, value: V) -> None:
        """Adds an element, without reading the others."""
        values = self._store.values
        self._store.add(self._key, values.write(values.state(value)))

    def extend(self, values: Iterable[V]) -> None:
        """Adds elements."""
        for value in list(values):
            self.append(value)

    def clear(self) -> None:
        """Removes all elements."""
        self._store.clear(self._key)
        self._sampled.clear()

    def replace(self, values: Iterable[V]) -> None:
        """Replaces all elements."""
        values = list(values)
        self.clear()
        self.extend(values)

    def __iter__(self) -> Iterator[V]:
        values = self._store.values
        elements = values.decode(self._store.read(self._key))
        if elements and self._watcher is not None and self._watcher.take_sample(self._name):
            # Functions mostly change the oldest elements, the newest or all of them.
            ends = elements[:_SAMPLED_AT_EACH_END] + elements[_SAMPLED_AT_EACH_END:][-_SAMPLED_AT_EACH_END:]
            if len(self._sampled) < _SAMPLED_MAX:
                self._sampled += [(element, text_of(element, values)) for element in ends if type(element) not in ATOMS]
        yield from elements

    def __len__(self) -> int:
        return self._store.count(self._key)

    def __bool__(self) -> bool:
        return not self._store.is_empty(self._key)

    def __repr__(self) -> str:
        return repr([*self.__iter__()])

    def _end(self) -> None:
        """Called when the function returns."""
        if not self._sampled or self._watcher is None:
            return

        if any(text_of(element, self._store.values) != text for element, text in self._sampled):
            self._watcher.warn(
                f"The state is {self._name!r}",
                "a change to an element of a list state is lost, because the element is a copy. "
                "To update the state, pass the elements to `replace`",
            )


class StoredMap(MutableMapping[K, V]):
    """The map of the current key. A value may be changed in place until the function returns.

    Entries are in the order of their keys' JSON, not of their insertion. Loops read the whole map, and so does
    ``len`` with a ``ttl``.
    """

    def __init__(self, store: MapStore | CachedMapStore, key: Key, read_only: str | None) -> None:
        self._store = store
        self._key = key
        self._read_only = read_only
        self._lent: dict[str, tuple[str, V]] = {}
        """The mutable values that the function holds, by the texts of their keys, each with its text as stored."""

    def _name(self, key: K) -> str:
        return self._store.values.write(key) if type(key) is str else self._store.name_of(key)

    def _text(self, value: V) -> str:
        values = self._store.values
        return values.write(values.state(value))

    def _refused_change(self) -> TypeError:
        return TypeError(f"the broadcast state {self._read_only!r} can be changed only by the function of the broadcast stream")

    @overload
    def get(self, key: K, /) -> V | None: ...
    @overload
    def get(self, key: K, /, default: V | D) -> V | D: ...
    def get(self, key: K, default: Any = None) -> Any:
        """Returns the value of an entry, or the default."""
        # This method and `__setitem__` repeat `_name` and `_text`, because calls are most of their cost.
        store = self._store
        values = store.values
        name = values.write(key) if type(key) is str else store.name_of(key)
        if name in self._lent:
            return self._lent[name][1]

        text = store.get(self._key, name)
        if text is None:
            return default

        value = values.decode(text)
        if type(value) not in ATOMS:
            # An unchanged value may have another text now, if its class has changed or another language has written it.
            self._lent[name] = (self._text(value) if self._read_only or MARKER in text else text, value)
        return value

    def __getitem__(self, key: K) -> V:
        value: V = self.get(key, _ABSENT)
        if value is _ABSENT:
            raise KeyError(key)
        return value

    def __contains__(self, key: Any) -> bool:
        name = self._name(key)
        return name in self._lent or self._store.get(self._key, name) is not None

    def __setitem__(self, key: K, value: V) -> None:
        store = self._store
        values = store.values
        name = values.write(key) if type(key) is str else store.name_of(key)
        is_atom = type(value) in ATOMS
        text = values.write(value if is_atom else values.state(value))
        if self._read_only:
            raise self._refused_change()

        store.put(self._key, name, text)
        if not is_atom:
            self._lent[name] = (text, value)
        elif self._lent:
            self._lent.pop(name, None)

    def setdefault(self, key: K, default: Any = None) -> Any:
        """Returns the value of an entry, which it first sets to the default if there is none."""
        value = self.get(key, _ABSENT)
        if value is not _ABSENT:
            return value

        self[key] = default
        return default

    def __delitem__(self, key: K) -> None:
        name = self._name(key)
        if name not in self._lent and self._store.get(self._key, name) is None:
            raise KeyError(key)
        if self._read_only:
            raise self._refused_change()

        self._store.remove(self._key, name)
        self._lent.pop(name, None)

    def clear(self) -> None:
        """Removes all entries."""
        if self._read_only:
            raise self._refused_change()

        self._store.clear(self._key)
        self._lent.clear()

    def _entries(self) -> list[tuple[Any, V]]:
        values = self._store.values
        entries = values.decode(self._store.read(self._key))
        return [(key if type(key) is str else values.key_of(key), value) for key, value in entries]

    def __iter__(self) -> Iterator[K]:
        return iter([key for key, _ in self._entries()])

    def __len__(self) -> int:
        return self._store.count(self._key)

    def __bool__(self) -> bool:
        return not self._store.is_empty(self._key)

    def _lend(self, key: K, value: V) -> V:
        name = self._name(key)
        if name not in self._lent:
            self._lent[name] = (self._text(value), value)
        return self._lent[name][1]

    def _items(self) -> Iterator[tuple[K, V]]:
        return (entry if type(entry[1]) in ATOMS else (entry[0], self._lend(*entry)) for entry in self._entries())

    def items(self) -> ItemsView[K, V]:
        """Returns the entries. A loop reads them all at once."""
        return _Items(self)

    def values(self) -> ValuesView[V]:
        """Returns the values. A loop reads them all at once."""
        return _Values(self)

    def __repr__(self) -> str:
        return repr(dict(self._items()))

    def _end(self) -> None:
        """Stores the values that were changed in place. Called when the function returns."""
        for name, (stored, value) in self._lent.items():
            text = self._text(value)
            if text == stored:
                continue

            if self._read_only:
                raise self._refused_change()
            self._store.put(self._key, name, text)


class _Items(ItemsView[K, V]):
    _mapping: StoredMap[K, V]

    def __iter__(self) -> Iterator[tuple[K, V]]:
        return self._mapping._items()


class _Values(ValuesView[V]):
    _mapping: StoredMap[Any, V]

    def __iter__(self) -> Iterator[V]:
        return (value for _, value in self._mapping._items())
