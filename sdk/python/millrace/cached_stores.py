"""Caches maps and lists between calls, and loads and writes them for many keys at once (``sdk/core/PROTOCOL.md``).

The cache holds texts, so it shares no object with the application. A small collection is cached whole. Of a large one,
the cache has only the size and the entries that were used.

Invariant: a map's unwritten changes are also among its cached entries, so the host is asked only for what it has.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any, Generic, TypeVar

from millrace import services
from millrace.stores import Key, ListStore, MapStore, Store

Whole = TypeVar("Whole", dict[str, str], list[str])
Host = TypeVar("Host", bound=Store)

_KEY_BYTES = 300
_ITEM_BYTES = 100
"""The approximate memory of a cached key and of an entry or element, apart from their texts."""

_SMALL_BYTES_MAX = 2_048
"""The first use of a key loads its collection up to this size. Loading more for one access would waste time."""

_REQUEST_BYTES = 256
"""A request takes about as long as loading this many bytes."""

_RETRY_FACTOR = 4
"""A large collection is loaded after all if it is at most this many times the size that its requests have cost."""

_LIMIT_DIVISOR = 4
"""One load, and the growth between two writes, are at most this fraction of the limit."""

_KEPT_SIZE_MIN = 256
_KEPT_SIZES_MAX = 1_024
"""When the cache is emptied, each state keeps the sizes of some collections that would take long to count again."""

_BATCH_MISSES_MIN = 4
_EVENTS_PER_MISS_MAX = 4
"""A state loads the keys of a whole call only if its events have missed so often. It may be one that few of them use."""

_ROWS_PER_REQUEST_MAX = 1_024

_KEY_PARTS = frozenset({str, int})
"""The types whose JSON is canonical."""


class Collections:
    """The cached maps and lists of one operator."""

    def __init__(self) -> None:
        self.stores: dict[str, CachedMapStore | CachedListStore] = {}
        self.bytes = 0
        self.bytes_max = 0
        self.trim_at_bytes = 0
        self.count_events: Callable[[], int] = int
        """Returns the number of events that the current call has begun."""
        self.list_keys: Callable[[], Iterable[Key]] = tuple
        """Returns the distinct keys of the current call."""

    def write(self) -> None:
        """Writes all changes to the host."""
        for store in self.stores.values():
            store.write()

    def trim(self) -> None:
        """Writes all changes, and empties the cache if it is full."""
        self.write()
        if self.bytes > self.bytes_max:
            for store in self.stores.values():
                store.forget()
            self.bytes = 0
        self.trim_at_bytes = min(self.bytes + self.bytes_max // _LIMIT_DIVISOR, self.bytes_max)


@dataclass(slots=True)
class _Large:
    """What is known about a collection that is not cached whole."""

    size: int | None = None
    entries: dict[str, str | None] = field(default_factory=dict)
    """Some entries of a map. None stands for one that does not exist."""
    spent_bytes: int = 0
    """The cost of the requests for it."""
    tried_bytes: int = _SMALL_BYTES_MAX
    """The size that it is known to exceed."""


class _CachedStore(ABC, Generic[Host, Whole]):
    _load_operation: str
    _write_operation: str
    _new_whole: type[Whole]

    def __init__(self, host: Host, cache: Collections) -> None:
        self.values = host.values
        self.misses = 0
        """The number of loads in the current call."""
        self._host = host
        self._cache = cache
        self._whole: dict[Key, Whole] = {}
        self._large: dict[Key, _Large] = {}
        self._were_large: set[Key] = set()
        """With a time to live: the keys that were in ``_large`` at the end of a call."""
        self._changes: dict[Key, Any] = {}
        self._cleared: dict[Key, None] = {}
        """The keys whose stored items have to be removed before ``_changes`` are written."""

    @abstractmethod
    def _text_of(self, whole: Whole) -> str: ...

    def read(self, key: Key) -> str:
        large = None if key in self._whole else self._find(key)
        if large is None:
            return self._text_of(self._whole[key])

        self.write()
        text = self._host.read(key)
        large.spent_bytes += _REQUEST_BYTES + len(text)
        return text

    def count(self, key: Key) -> int:
        large = None if key in self._whole else self._find(key)
        if large is None:
            return len(self._whole[key])

        if large.size is None:
            self.write()
            large.size = int(self._host.ask("count", key))
        return large.size

    def is_empty(self, key: Key) -> bool:
        large = None if key in self._whole else self._find(key)
        if large is None:
            return not self._whole[key]
        if large.size is not None:
            return large.size == 0

        self.write()
        large.spent_bytes += _REQUEST_BYTES
        return self._host.is_empty(key)

    def clear(self, key: Key) -> None:
        whole = self._whole.get(key)
        if whole is not None and not whole:
            return

        self._cleared[key] = None
        self._changes.pop(key, None)
        self._large.pop(key, None)
        self._were_large.discard(key)
        self._whole[key] = self._new_whole()
        if whole is None:
            self._grow(_KEY_BYTES + len(key or ""))

    def write(self) -> None:
        """Writes all changes to the host."""
        if self._cleared:
            self._send("clearAll", [*self._cleared])
            self._cleared.clear()
        if self._changes:
            self._send(self._write_operation, [*self._changes.items()])
            self._changes.clear()

    def forget(self) -> None:
        """Drops all items, which must have been written."""
        sizes = [(key, len(whole)) for key, whole in self._whole.items() if len(whole) >= _KEPT_SIZE_MIN]
        sizes += [(key, large.size) for key, large in self._large.items() if large.size and large.size >= _KEPT_SIZE_MIN]
        sizes.sort(key=lambda pair: -pair[1])

        self._whole.clear()
        self._were_large.clear()
        self._large = {key: _Large(size) for key, size in sizes[:_KEPT_SIZES_MAX]}

    def forget_expiring(self) -> None:
        """Drops all items and sizes, which must have been written."""
        self._were_large.update(self._large)
        self._large.clear()
        self._whole.clear()

    def _grow(self, added_bytes: int) -> None:
        cache = self._cache
        cache.bytes += added_bytes
        if cache.bytes > cache.trim_at_bytes:
            cache.trim()

    def _send(self, operation: str, rows: Sequence[Any]) -> None:
        for start in range(0, len(rows), _ROWS_PER_REQUEST_MAX):
            text = self.values.write(rows[start : start + _ROWS_PER_REQUEST_MAX])
            services.request(f'{{"{operation}":[{self._host.handle},{text}]}}')

    def _find(self, key: Key) -> _Large | None:
        """Takes a key whose collection is not cached whole. Returns None if it is now."""
        # Trimming after the load could drop what the caller needs.
        self._grow(0)

        large = self._large.get(key)
        if large is None and key in self._were_large:
            self._large[key] = _Large()
        elif large is None:
            self._load([key, *self._others_to_load(key)], _SMALL_BYTES_MAX)
        elif large.spent_bytes >= large.tried_bytes:
            bytes_max = min(large.spent_bytes * _RETRY_FACTOR, self._cache.bytes_max // _LIMIT_DIVISOR)
            if bytes_max > large.tried_bytes:
                large.tried_bytes = bytes_max
                self.write()
                self._load([key], bytes_max)
        return self._large.get(key)

    def _others_to_load(self, key: Key) -> list[Key]:
        self.misses += 1
        if key is None or self.misses < _BATCH_MISSES_MIN or self.misses * _EVENTS_PER_MISS_MAX < self._cache.count_events():
            return []

        unknown: set[Key] = set(self._cache.list_keys())
        unknown = unknown.difference(self._whole).difference(self._large).difference(self._were_large)
        unknown.discard(key)
        return [*unknown]

    def _load(self, keys: list[Key], bytes_max: int) -> None:
        request = f'{{"{self._load_operation}":[{self._host.handle},{self.values.write(keys)},{bytes_max}]}}'
        answer = services.request(request)
        loaded = self.values.read(answer)

        found = dict(zip(keys, loaded, strict=False))
        if None in loaded:
            for key in [key for key, collection in found.items() if collection is None]:
                self._large.setdefault(key, _Large())
                del found[key]

        items = sum(map(len, found.values()))
        self._keep(found)

        if keys[0] in self._whole:
            self._large.pop(keys[0], None)
        self._cache.bytes += len(request) + len(answer) + len(loaded) * _KEY_BYTES + items * _ITEM_BYTES

    def _keep(self, loaded: dict[Key, Whole]) -> None:
        self._whole.update(loaded)


class CachedMapStore(_CachedStore[MapStore, dict[str, str]]):
    """Like ``MapStore``. Its names are canonical, so that they equal those from the host."""

    _load_operation = "loadMaps"
    _write_operation = "putEntries"
    _new_whole = dict[str, str]

    def __init__(self, host: MapStore, cache: Collections) -> None:
        super().__init__(host, cache)
        self._names: dict[str, str] = {}
        """The canonical texts of unusual keys."""

    def name_of(self, entry_key: Any) -> str:
        if type(entry_key) is int or (type(entry_key) is tuple and _KEY_PARTS.issuperset(map(type, entry_key))):
            return self.values.write(entry_key)

        text = self._host.name_of(entry_key)
        name = self._names.get(text)
        if name is None:
            name = self._names[text] = services.request(f'{{"keyText":{text}}}')
            self._grow(_ITEM_BYTES + len(text) + len(name))
        return name

    def get(self, key: Key, name: str) -> str | None:
        whole = self._whole.get(key)
        if whole is not None:
            return whole.get(name)

        large = self._find(key)
        return self._whole[key].get(name) if large is None else self._entry_of(large, key, name)

    def put(self, key: Key, name: str, text: str) -> None:
        whole = self._whole.get(key)
        if whole is None:
            large = self._find(key)
            if large is not None:
                self._change_large(large, key, name, text)
                return
            whole = self._whole[key]

        earlier = whole.get(name)
        whole[name] = text
        changes = self._changes.get(key)
        if changes is None:
            self._changes[key] = {name: text}
        else:
            changes[name] = text

        if earlier is None:
            self._grow(_ITEM_BYTES + len(name) + len(text))
        elif len(text) != len(earlier):
            self._grow(len(text) - len(earlier))

    def remove(self, key: Key, name: str) -> None:
        large = None if key in self._whole else self._find(key)
        if large is not None:
            self._change_large(large, key, name, None)
        elif self._whole[key].pop(name, None) is not None:
            self._changes.setdefault(key, {})[name] = None

    def forget(self) -> None:
        super().forget()
        self._names.clear()

    def _entry_of(self, large: _Large, key: Key, name: str) -> str | None:
        if name not in large.entries:
            text = large.entries[name] = self._host.get(key, name)
            large.spent_bytes += _REQUEST_BYTES
            self._cache.bytes += _ITEM_BYTES + len(name) + len(text or "")
        return large.entries[name]

    def _change_large(self, large: _Large, key: Key, name: str, text: str | None) -> None:
        if large.size is not None:
            had_entry = self._entry_of(large, key, name) is not None
            large.size += (text is not None) - had_entry

        added_bytes = len(text or "") - len(large.entries.get(name) or "")
        if name not in large.entries:
            added_bytes += _ITEM_BYTES + len(name)

        large.entries[name] = self._changes.setdefault(key, {})[name] = text
        self._grow(added_bytes)

    def _text_of(self, whole: dict[str, str]) -> str:
        # The order of code points is that of the host's UTF-8.
        return f"[[{'],['.join(map(','.join, sorted(whole.items())))}]]" if whole else "[]"


class CachedListStore(_CachedStore[ListStore, list[str]]):
    """Like ``ListStore``. Appending loads nothing."""

    _load_operation = "loadLists"
    _write_operation = "addElements"
    _new_whole = list[str]

    def add(self, key: Key, text: str) -> None:
        added_bytes = _ITEM_BYTES + len(text)
        added = self._changes.get(key)
        if added is None:
            self._changes[key] = [text]
            added_bytes += _ITEM_BYTES + len(key or "")
        else:
            added.append(text)

        whole = self._whole.get(key)
        if whole is not None:
            whole.append(text)
        elif (large := self._large.get(key)) and large.size is not None:
            large.size += 1
        self._grow(added_bytes)

    def _keep(self, loaded: dict[Key, list[str]]) -> None:
        for key in loaded.keys() & self._changes.keys():
            loaded[key] += self._changes[key]
        super()._keep(loaded)

    def _text_of(self, whole: list[str]) -> str:
        return f"[{','.join(whole)}]"
