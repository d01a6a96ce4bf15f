"""Keeps states decoded between records and calls, and copies them where the edition requires (``sdk/core/PROTOCOL.md``)."""

import gc
import sys
from collections.abc import Iterator
from typing import Any

from millrace.cached_stores import Collections
from millrace.values import Values

SMALL_BYTES_MAX = 1_024
"""An exact state with more JSON is large. Copying it for each record would take long, and change nothing that pickling keeps."""

_SMALL_MEMORY_BYTES_MAX = 2_048
_MEASURED_LEVELS_MAX = 6


class Entry:
    """The state of a key, or the accumulator of a window."""

    __slots__ = ("encoded", "is_large", "is_written", "key", "key_text", "state")

    def __init__(self, key: Any, state: Any, key_text: str | None = None) -> None:
        self.key = key
        self.key_text = key_text
        self.state = state
        self.encoded: bytes | None = None
        """If set, this is the state, and ``state`` is not valid until ``decode`` is called."""
        self.is_large = False
        self.is_written = False
        """Whether the state was assigned since it was last saved."""

    def separate(self, values: Values, *, is_replaced: bool) -> None:
        """Replaces the state with a copy, so that it shares nothing with other keys or the application's variables."""
        if self.is_large and (not is_replaced or self._is_new_and_large()):
            return

        copy = values.small_copy(self.state)
        if copy is None:
            self.encode(values)
        else:
            self.state = copy
            self.is_large = False

    def encode(self, values: Values) -> None:
        """Does the first half of a copy. If the state is saved before its next use, the second half is not needed."""
        self.is_large = False
        if type(self.state) not in values.storable_atoms:
            self.encoded = values.encode_state(self.state)
            self.state = None

    def decode(self, values: Values) -> None:
        """Completes a copy."""
        if self.encoded is not None:
            self.state = values.decode(self.encoded)
            self.is_large = values.is_exact and len(self.encoded) > SMALL_BYTES_MAX
            self.encoded = None

    def frozen(self, values: Values) -> Any:
        """Returns the state for a reply."""
        return values.state(self.state) if self.encoded is None else self.encoded

    def _is_new_and_large(self) -> bool:
        """Tells the next version of a large state, such as ``(seen, count + 1)``, from a reset to a default value."""
        # One reference is this entry's, and one is the argument.
        if sys.getrefcount(self.state) > 2:
            return False

        level, size_bytes = [self.state], 0
        for _ in range(_MEASURED_LEVELS_MAX):
            size_bytes += sum(map(sys.getsizeof, level))
            if size_bytes > _SMALL_MEMORY_BYTES_MAX:
                return True
            level = [part for part in gc.get_referents(*level) if not isinstance(part, type)]
        return False


class Cache:
    """The decoded states of one operator. The bridge limits their number and size."""

    def __init__(self) -> None:
        self.entries: list[Entry] = []
        self.used = bytearray()
        """For each entry, 1 if its state was used since it was last saved."""
        self.large: set[Entry] = set()
        """The large states that this call has used. Edition 2026 copies them when the call ends."""
        self.collections = Collections()

    def extend(self, entries: list[Entry]) -> None:
        """Adds the keys of a call."""
        self.entries += entries
        self.used += bytes(len(entries))

    def truncate(self, length: int) -> None:
        """Drops the entries from a position on."""
        del self.entries[length:]
        del self.used[length:]

    def take_used(self, first: int) -> Iterator[int]:
        """Yields the positions of the used states from ``first`` on, and marks them as unused."""
        place = first
        while (place := self.used.find(1, place)) >= 0:
            self.used[place] = 0
            yield place
