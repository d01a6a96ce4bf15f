"""Converts values to JSON for the core, and back. ``sdk/inspect/src/tags.rs`` describes the tags.

To *freeze* a value is to make a private copy that ``json`` can write. That happens as soon as a function returns or
emits the value, so that later changes do not show in it.
"""

import json
import math
import re
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import lru_cache, partial
from typing import Any

from millrace import sharing, tags
from millrace.tags import ATOMS, MARKER, Freeze, Refused, freezer, tag

_HALF = re.compile("[\ud800-\udfff]")
_HALVES = re.compile("[\ud800-\udbff][\udc00-\udfff]")
_SETTING = 'Set values = "exact" in millrace.toml to keep such values as they are'

_SMALL_CHARS_MAX = 1_024
"""An exact state up to this size is copied between any two records, and not only between two calls."""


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


_encode = json.JSONEncoder(ensure_ascii=False, allow_nan=False, check_circular=False, separators=(",", ":")).encode


@lru_cache(maxsize=8)
def _decoder(thaw: Callable[[dict[str, Any]], Any] | None) -> Callable[[str], Any]:
    return json.JSONDecoder(object_hook=thaw).decode


@dataclass(frozen=True)
class Values:
    """The conversions of one setting of ``values``."""

    is_exact: bool
    record: Freeze
    state: Freeze
    key: Freeze
    thaw: Callable[[dict[str, Any]], Any]

    def read(self, text: str, thaw: Callable[[dict[str, Any]], Any] | None = None) -> Any:
        """Parses JSON from the core."""
        decode = _decoder((thaw or self.thaw) if MARKER in text else None)
        try:
            return decode(text)
        except ValueError as error:
            if "int_max_str_digits" not in str(error):
                raise
        with any_digits():
            return decode(text)

    def restored(self, frozen: Any) -> tuple[Any, bool]:
        """Returns a state as the next call would get it, so that it does not matter where a call ends.

        Also returns whether the state may stay as it is for the rest of this call. A large exact one may: copying it for
        each record would take long, and change nothing that pickling keeps.
        """
        kind = type(frozen)
        if kind in ATOMS:
            return frozen, False
        if ATOMS.issuperset(map(type, frozen.values() if kind is dict else frozen)):
            return frozen.copy(), self.is_exact and len(frozen) > _SMALL_CHARS_MAX // 8
        text = self.write(frozen)
        return self.read(text), self.is_exact and len(text) > _SMALL_CHARS_MAX

    def key_of(self, read: Any) -> Any:
        """Returns the key that the core has stored in this form."""
        return tags.as_key(read) if self.is_exact else read

    def write(self, frozen: Any) -> str:
        """Returns the JSON of frozen values."""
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
        if isinstance(frozen, list):
            return [self._finite(item) for item in frozen]
        if isinstance(frozen, dict):
            return {name: self._finite(item) for name, item in frozen.items()}
        if not isinstance(frozen, float) or math.isfinite(frozen):
            return frozen
        if not self.is_exact:
            raise Refused(f"JSON has no float {frozen}. {_SETTING}")
        return tag("float", json.dumps(frozen))


_as_stored = partial(_converted, is_stored=True)
JSON = Values(False, freezer(partial(_converted, is_stored=False)), sharing.as_json(_as_stored), freezer(_as_stored), _thaw_json)

EXACT = Values(True, sharing.exact, sharing.exact, freezer(tags.freeze_key, has_lists=False), tags.thaw)
