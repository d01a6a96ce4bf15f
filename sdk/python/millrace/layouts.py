"""Describes each class once for the native codec (``native/src``), which then converts its instances without reflection.

A class without a layout goes through the general codec in ``tags.py``, which defines the forms.
"""

import dataclasses
import inspect
import json
import sys
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import lru_cache
from types import MemberDescriptorType
from typing import Any, NamedTuple
from uuid import UUID

from millrace import hints, sharing, tags
from millrace.tags import MARKER

CLASSES_MAX = 1_024
"""The number of classes that each cache holds."""

_LEAVES = (bytes, date, datetime, time, timedelta, Decimal, UUID)
_COLLECTIONS = (set, frozenset, deque, Counter, OrderedDict, defaultdict)


class Layout(NamedTuple):
    """The form of a tuple or a dataclass. The native codec gets it as a plain tuple."""

    opening: bytes
    """The JSON before the items or fields."""
    closing: bytes
    make: Callable[..., Any] | None = None
    """The dataclass, or a function that builds the copy of a tuple from its items."""
    names: tuple[str, ...] | None = None
    """The fields of a dataclass."""
    has_dict: bool = False
    is_mutable: bool = False


def _around(kind: str, *more: Any) -> tuple[bytes, bytes]:
    """Returns the JSON of a tag before and after its plain form."""
    closing = "".join("," + json.dumps(part, ensure_ascii=False) for part in more)
    return f'{{"{MARKER}":["{kind}",'.encode(), f"{closing}]}}".encode()


def _is_plain_named_tuple(kind: Any) -> bool:
    if not issubclass(kind, tuple) or not hasattr(kind, "_make") or kind.__dictoffset__:
        return False
    return hasattr(kind, "_fields") and kind.__iter__ is tuple.__iter__


def _plain_fields(kind: Any) -> tuple[str, ...] | None:
    """Returns the fields of a dataclass, unless it runs its own code to create an instance or to access a field."""
    if not isinstance(kind, type) or not tags.is_only_fields(kind) or inspect.isabstract(kind):
        return None
    if any(getattr(kind, hook) is not getattr(object, hook) for hook in ("__new__", "__getattribute__")):
        return None

    names = tags.field_names(kind)
    for name in names:
        attribute = inspect.getattr_static(kind, name, None)
        is_slot = isinstance(attribute, MemberDescriptorType) and not kind.__dictoffset__
        if inspect.isdatadescriptor(attribute) and not is_slot:
            return None

    # The reader compares names by identity.
    return tuple(map(sys.intern, names))


def _parts(value: Any) -> list[Any] | None:
    """Returns the parts of a tag. The native codec uses those of a leaf only if all are atoms."""
    parts: list[Any] = tags.tagged(value, lambda inner: inner)[MARKER]
    return None if parts[0] == "pickled" else parts


@lru_cache(CLASSES_MAX)
def exact(kind: Any) -> Any:
    """Returns how a class is converted with ``values = "exact"``.

    That is a layout, a function for an immutable leaf, a pair of functions for a collection, or None.
    """
    if kind is tuple:
        return tuple(Layout(*_around("tuple"), tuple))

    if kind in _LEAVES or issubclass(kind, Enum):
        return _parts

    if kind in _COLLECTIONS:
        return _parts, lambda parts: tags.thaw({MARKER: parts})

    if _is_plain_named_tuple(kind):
        around = _around("namedtuple", tags.name_of(kind), " ".join(kind._fields), hints.stamp(kind))
        return tuple(Layout(*around, kind._make))

    names = _plain_fields(kind)
    if names is None:
        return None
    around = _around("dataclass", tags.name_of(kind), {}, hints.stamp(kind))
    return tuple(Layout(*around, kind, names, bool(kind.__dictoffset__), sharing.is_mutable(kind)))


@lru_cache(CLASSES_MAX)
def exact_key(kind: Any) -> Any:
    """Like ``exact``, for a key. Its tag has nothing that describes the class."""
    if kind in (tuple, bytes, date, datetime, UUID):
        return exact(kind)

    if _is_plain_named_tuple(kind):
        return tuple(Layout(*_around("namedtuple", tags.name_of(kind))))

    names = _plain_fields(kind)
    if names is None or not all(field.compare for field in dataclasses.fields(kind)):
        return None
    return tuple(Layout(*_around("dataclass", tags.name_of(kind), {}), kind, names, bool(kind.__dictoffset__)))


@lru_cache(CLASSES_MAX)
def as_json(kind: Any) -> Any:
    """Like ``exact``, with ``values = "json"``, where a tuple becomes a list."""
    if kind is tuple or _is_plain_named_tuple(kind):
        return tuple(Layout(b"", b"", list))
    return None


@lru_cache(CLASSES_MAX)
def dataclass_named(name: str) -> Any:
    """Returns the layout of the class that a tag names, if the native codec can create its instances."""
    kind = tags.named(name)
    names = _plain_fields(kind)
    return None if names is None else tuple(Layout(b"", b"", kind, names))
