"""Converts values to JSON for the core, and back. ``sdk/inspect/src/tags.rs`` describes the tags.

To *freeze* a value is to make a private copy that ``Values.write`` can write. That happens as soon as a function returns
or emits the value, so that later changes do not show in it. Inside a frozen value, ``bytes`` are JSON already.

The general codec is written in Python and handles every value. The runtime also has a native codec (``native/src``),
which handles common values with the same results and passes the others on.
"""

import json
import math
import re
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import lru_cache, partial
from itertools import chain
from typing import Any

from millrace import layouts, sharing, tags
from millrace.snapshots import copy_data
from millrace.tags import ATOMS, MARKER, Freeze, Refused, freezer, tag

try:
    import millrace_native
except ModuleNotFoundError:
    millrace_native = None

_HALF = re.compile("[\ud800-\udfff]")
_HALVES = re.compile("[\ud800-\udbff][\udc00-\udfff]")
_SETTING = 'Set values = "exact" in millrace.toml to keep such values as they are'


def _converted(value: Any, freeze: Freeze, *, is_stored: bool) -> Any:
    """Converts a value as ``json.dumps`` does."""
    if isinstance(value, str):
        return str.__str__(value)
    if isinstance(value, int | float):
        return int.__int__(value) if isinstance(value, int) else float.__float__(value)
    if isinstance(value, list | tuple):
        return [freeze(item) for item in value]
    if not isinstance(value, dict):
        raise Refused(f"Object of type {type(value).__name__} is not JSON serializable. {_SETTING}")
    wrong = [key for key in value if not isinstance(key, str)]
    if not wrong and MARKER not in value:
        return {name: freeze(item) for name, item in value.items()}
    if wrong and is_stored:
        raise _wrong_key(wrong[0])
    # A sink writes such keys as strings. A function that gets them would miss them.
    return tag("map", [[freeze(key), freeze(item)] for key, item in value.items()])


def _wrong_key(key: object) -> Refused:
    return Refused(f"a dict has the key {key!r}, but the keys of JSON are strings. {_SETTING}")


def _thaw_json(found: dict[str, Any]) -> Any:
    value = tags.thaw(found)
    if type(value) is dict and value is not found:
        for key in value:
            if not isinstance(key, str):
                raise _wrong_key(key)
    return value


@contextmanager
def any_digits() -> Iterator[None]:
    """Lifts Python's limit on the digits of integers."""
    limit = sys.get_int_max_str_digits()
    sys.set_int_max_str_digits(0)
    try:
        yield
    finally:
        sys.set_int_max_str_digits(limit)


_encode = json.JSONEncoder(
    ensure_ascii=False, allow_nan=False, check_circular=False, separators=(",", ":"), default=json.loads
).encode


@lru_cache(maxsize=8)
def _decoder(thaw: Callable[[dict[str, Any]], Any] | None) -> Callable[[str], Any]:
    return json.JSONDecoder(object_hook=thaw).decode


class Values:
    """The conversions for one setting of ``values`` and one edition."""

    def __init__(self, *, is_exact: bool, edition: int = 2026, native: Any = millrace_native) -> None:
        self.is_exact = is_exact
        self.edition = edition
        self.shares_objects = is_exact and edition >= 2027
        """Whether functions get each other's objects. JSON values are always copied, because a copy converts them."""
        self.storable_atoms = ATOMS if is_exact else ATOMS - {float}
        """The types of states that need no copy. Copying a float finds out whether JSON has it."""

        if is_exact:
            self.record = self.state = sharing.exact
            self.key = freezer(tags.freeze_key, has_lists=False)
            self.thaw = tags.thaw
        else:
            as_stored = partial(_converted, is_stored=True)
            self.record = freezer(partial(_converted, is_stored=False))
            self.state = sharing.as_json(as_stored)
            self.key = freezer(as_stored)
            self.thaw = _thaw_json

        self.selected_key = self.key
        """Like ``key``, if the frozen key is only written."""
        self.write: Callable[[Any], str] = self._write
        """Returns the JSON of frozen values."""
        self.write_lines: Callable[[list[Any]], str] = lambda items: "\n".join(map(self._write, items))
        self.decode: Callable[[Any], Any] = lambda text: self._read(text.decode() if type(text) is bytes else text)
        """Parses JSON in a ``str`` or in ``bytes``."""
        self.copy: Freeze = lambda record: self.decode(self.write(self.record(record)))
        """Returns a record as a function in another task would get it."""
        self.copy_state: Freeze = lambda state: self.decode(self.encode_state(state))
        self.small_copy: Freeze = lambda _state: None
        """Like ``copy_state``, but returns None unless the state is small and quick to copy."""

        self._native = native
        if native is not None:
            self._accelerate(native)

    def _accelerate(self, native: Any) -> None:
        of_values = layouts.exact if self.is_exact else layouts.as_json
        of_keys = layouts.exact_key if self.is_exact else layouts.as_json

        self.record = partial(native.freeze, of_values, True, self.record)
        self.state = partial(native.freeze, of_values, True, self.state)
        self.selected_key = partial(native.freeze, of_keys, not self.is_exact, self.key)
        self.write = partial(native.write, self._write)
        self.write_lines = partial(native.write_lines, self._write)
        self.decode = partial(native.read, layouts.dataclass_named, self.thaw, self._read)
        self.copy = partial(native.copy, of_values, self.copy)
        self.copy_state = partial(native.copy, of_values, self.copy_state)
        self.small_copy = partial(native.copy, of_values, self.small_copy)

    def read(self, text: str, thaw: Callable[[dict[str, Any]], Any] | None = None) -> Any:
        """Parses JSON from the core. ``thaw`` replaces the conversion of tags."""
        return self.decode(text) if thaw is None else self._read(text, thaw)

    def read_batch(self, text: str) -> Any:
        """Parses the input of a chain. Its records, events or windows can be iterated only once.

        They are parsed a few at a time, so that their objects stay in the processor's cache, and are freed before they
        cause a garbage collection.
        """
        head = None if self._native is None else self._native.read_head(layouts.dataclass_named, self.thaw, text)
        if head is None:
            return self._read(text)

        given, name, offset = head
        given[name] = chain.from_iterable(self._parts(text, name, offset))
        return given

    def _parts(self, text: str, name: str, offset: int) -> Iterator[list[Any]]:
        count = 0
        while part := self._native.read_part(layouts.dataclass_named, self.thaw, text, offset):
            items, offset = part
            if not items:
                return
            count += len(items)
            yield items

        # The next part has an unusual value.
        yield self._read(text)[name][count:]

    def _read(self, text: str, thaw: Callable[[dict[str, Any]], Any] | None = None) -> Any:
        decode = _decoder((thaw or self.thaw) if MARKER in text else None)
        try:
            return decode(text)
        except ValueError as error:
            if "int_max_str_digits" not in str(error):
                raise
        with any_digits():
            return decode(text)

    def detach(self, record: Any) -> Any:
        """Copies a record for the next function of a chain. It may hold objects that cannot be encoded."""
        with suppress(Exception):
            return self.copy(record)
        return copy_data(record)

    def encode_state(self, state: Any) -> bytes:
        """Returns the JSON of a state."""
        frozen = self.state(state)
        return frozen if type(frozen) is bytes else self.write(frozen).encode()

    def key_of(self, read: Any) -> Any:
        """Returns the key that the core has stored in this form."""
        return tags.as_key(read) if self.is_exact else read

    def _write(self, frozen: Any) -> str:
        try:
            text = _encode(frozen)
        except ValueError:
            with any_digits():
                text = _encode(self._finite(frozen))
        if text.isascii() or not _HALF.search(text):
            return text
        if _HALVES.search(text):
            raise Refused("a str has both halves of a surrogate pair, which would come back as one character")
        return _HALF.sub(lambda half: f"\\u{ord(half[0]):x}", text)

    def _finite(self, frozen: Any) -> Any:
        if isinstance(frozen, list | tuple):
            return [self._finite(item) for item in frozen]
        if isinstance(frozen, dict):
            return {name: self._finite(item) for name, item in frozen.items()}
        if not isinstance(frozen, float) or math.isfinite(frozen):
            return frozen
        if not self.is_exact:
            raise Refused(f"JSON has no float {frozen}. {_SETTING}")
        return tag("float", json.dumps(frozen))


JSON = Values(is_exact=False)
EXACT = Values(is_exact=True)
