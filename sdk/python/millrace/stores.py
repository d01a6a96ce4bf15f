"""Reads and writes the texts of a named state, with one request for each access (``sdk/services/src/states.rs``)."""

from abc import ABC, abstractmethod
from typing import Any, TypeAlias

from millrace import services, tags
from millrace.values import Values

Key: TypeAlias = str | None
"""The text of a record's key, or None in a state without keys."""


class Store(ABC):
    """A map or a list for each key. The *name* of a map's entry is the text of that entry's key."""

    def __init__(self, values: Values, handle: Any) -> None:
        self.values = values
        self.handle = values.write(handle)

    def ask(self, operation: str, key: Key, *texts: str) -> str:
        """Sends a request about one key."""
        return services.request(f'{{"{operation}":[{",".join((self.handle, self.values.write(key), *texts))}]}}')

    @abstractmethod
    def read(self, key: Key) -> str:
        """Returns the JSON of all elements, or of all pairs of key and value."""

    def count(self, key: Key) -> int:
        return len(self.values.read(self.read(key)))

    def is_empty(self, key: Key) -> bool:
        return self.ask("isEmpty", key) == "true"

    def clear(self, key: Key) -> None:
        self.ask("clear", key)


class MapStore(Store):
    def name_of(self, entry_key: Any) -> str:
        return self.values.write(tags.canonical(self.values.key(entry_key)))

    def get(self, key: Key, name: str) -> str | None:
        return self.ask("get", key, name)[1:-1] or None

    def put(self, key: Key, name: str, text: str) -> None:
        self.ask("put", key, name, text)

    def remove(self, key: Key, name: str) -> None:
        self.ask("remove", key, name)

    def read(self, key: Key) -> str:
        return self.ask("entries", key)


class ListStore(Store):
    def add(self, key: Key, text: str) -> None:
        self.ask("add", key, text)

    def read(self, key: Key) -> str:
        return self.ask("elements", key)
