"""Replaces the package ``rpds-py``, which is native code, as far as ``jsonschema`` and ``referencing`` use it.

These collections never change: each method returns a copy.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, TypeVar

K = TypeVar("K")
V = TypeVar("V")


class HashTrieMap(Mapping[K, V]):
    """A map."""

    def __init__(self, entries: Any = (), **named: V) -> None:
        self._entries: dict[Any, V] = dict(entries, **named)

    @classmethod
    def convert(cls, entries: Any) -> "HashTrieMap[K, V]":
        return entries if isinstance(entries, cls) else cls(entries)

    def __getitem__(self, key: K) -> V:
        return self._entries[key]

    def __iter__(self) -> Iterator[K]:
        return iter(self._entries)

    def __len__(self) -> int:
        return len(self._entries)

    def __hash__(self) -> int:
        return hash(frozenset(self._entries.items()))

    def __repr__(self) -> str:
        return f"HashTrieMap({self._entries!r})"

    def insert(self, key: K, value: V) -> "HashTrieMap[K, V]":
        return self.update({key: value})

    def update(self, *others: Any, **named: V) -> "HashTrieMap[K, V]":
        changed: HashTrieMap[K, V] = HashTrieMap(self._entries)
        for other in (*others, named):
            changed._entries.update(other)
        return changed

    def discard(self, key: K) -> "HashTrieMap[K, V]":
        return self.remove(key) if key in self else self

    def remove(self, key: K) -> "HashTrieMap[K, V]":
        changed = self.update()
        del changed._entries[key]
        return changed


class HashTrieSet(frozenset[K]):
    """A set."""

    def insert(self, value: K) -> "HashTrieSet[K]":
        return self.update([value])

    def update(self, *others: Iterable[K]) -> "HashTrieSet[K]":
        return HashTrieSet(self.union(*others))

    def discard(self, value: K) -> "HashTrieSet[K]":
        return HashTrieSet(self - {value})


class List(tuple[V, ...]):
    """A list."""

    __slots__ = ()

    def push_front(self, value: V) -> "List[V]":
        return List((value, *self))
