"""Converts values to JSON for the core, and back. ``sdk/services/src/values.rs`` describes the tags.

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
from typing import Any

from millrace import tags
from millrace.tags import MARKER, Refused, tag

ATOMS = frozenset({str, int, float, bool, type(None)})
"""The types that are their own frozen form."""

_TEXT = frozenset({str})
_HALF = re.compile("[\ud800-\udfff]")
_HALVES = re.compile("[\ud800-\udbff][\udc00-\udfff]")
_SETTING = 'Set values = "exact" in millrace.toml to keep such values as they are'

Freeze = Callable[[Any], Any]


def _freezer(other: Callable[[Any, Freeze], Any], *, has_lists: bool = True) -> Freeze:
    """Returns a function that copies lists and ``dict``s with string keys, and passes anything else to ``other``."""

    def freeze(value: Any) -> Any:
        kind = type(value)
        if kind in ATOMS:
            return value
        if kind is list and has_lists:
            return value[:] if ATOMS.issuperset(map(type, value)) else [freeze(item) for item in value]
        if kind is dict and _TEXT.issuperset(map(type, value)) and MARKER not in value:
            if ATOMS.issuperset(map(type, value.values())):
                return value.copy()
            return {name: freeze(item) for name, item in value.items()}
        return other(value, freeze)

    return freeze


def _converted(value: Any, freeze: Freeze, *, is_stored: bool) -> Any:
    """Converts a value as ``json.dumps`` does."""
    if isinstance(value, str | int | float):
        return value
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


@dataclass(frozen=True)
class Values:
    """The conversions of one setting of ``values``."""

    is_exact: bool
    record: Freeze
    state: Freeze
    key: Freeze
    _thaw: Callable[[dict[str, Any]], Any]

    def read(self, text: str) -> Any:
        """Parses JSON from the core."""
        hook = self._thaw if MARKER in text else None
        try:
            return json.loads(text, object_hook=hook)
        except ValueError as error:
            if "int_max_str_digits" not in str(error):
                raise
        with any_digits():
            return json.loads(text, object_hook=hook)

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


_as_stored = _freezer(lambda value, freeze: _converted(value, freeze, is_stored=True))
JSON = Values(
    False, _freezer(lambda value, freeze: _converted(value, freeze, is_stored=False)), _as_stored, _as_stored, _thaw_json
)

_as_it_is = _freezer(tags.freeze)
EXACT = Values(True, _as_it_is, _as_it_is, _freezer(tags.freeze_key, has_lists=False), tags.thaw)
