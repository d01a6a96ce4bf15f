"""Records the contents of mutable objects, to find out later which of their fields a function has changed."""

import dis
import inspect
import sys
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from copy import deepcopy
from functools import lru_cache
from itertools import pairwise
from types import CodeType, SimpleNamespace
from typing import Any, Literal, NamedTuple, TypeAlias

from millrace.sharing import is_mutable
from millrace.tags import ATOMS

Fields: TypeAlias = dict[Any, Any]
Use: TypeAlias = Literal["assigns", "reads", "yields"]

_FIELDS_MAX = 1_000
"""A larger value has no snapshot, so that a growing state does not slow a test down."""

_FUNCTIONS_MAX = 256

ABSENT = object()
"""The value of a field that an object lacks."""

SIZE = object()
"""The name of an extra field, which holds the number of an object's fields."""

_COLLECTIONS = (dict, list, tuple, set, deque, bytearray)

_VIEWS: dict[type, Any] = {type({}.values()): dict.values, type({}.items()): dict.items}
"""The views through which a function could change the values of a dict, and the method that makes each."""


class Part(NamedTuple):
    """A mutable object, and its fields when the snapshot was taken. The reference keeps its ``id`` unique."""

    value: Any
    fields: Fields


def snapshot(value: Any) -> dict[int, Part]:
    """Returns the mutable objects in a value, by their ``id``."""
    parts: dict[int, Part] = {}
    waiting = [value]
    count = 0

    while waiting:
        part = waiting.pop()
        if id(part) in parts or not _is_data(type(part)):
            continue
        if isinstance(part, _COLLECTIONS) and len(part) > _FIELDS_MAX:
            return {}

        fields = fields_of(part)
        count += len(fields)
        if count > _FIELDS_MAX:
            return {}

        waiting += fields.values()
        if is_mutable(part.__class__):
            parts[id(part)] = Part(part, fields)
    return parts


def copy_data(value: Any) -> Any:
    """Copies the collections and instances in a value, but not objects such as generators and locks."""
    seen: dict[int, Any] = {}
    waiting = [value]
    while waiting:
        part = waiting.pop()
        if id(part) not in seen:
            seen[id(part)] = part
            if _is_data(type(part)):
                fields = fields_of(part)
                waiting += [*fields, *fields.values()]

    # `deepcopy` takes these objects for their own copies.
    kept = {key: part for key, part in seen.items() if not _is_data(type(part))}
    with suppress(Exception):
        for key, part in seen.items():
            if type(part) in _VIEWS:
                kept[key] = _VIEWS[type(part)](copy_data(dict(part.mapping)))
        return deepcopy(value, kept)
    return value


def _is_data(kind: Any) -> bool:
    """Leaves out iterators and the standard library's other objects, such as mocks, which change when they are used."""
    if kind in ATOMS or issubclass(kind, type | Iterator):
        return False
    if issubclass(kind, _COLLECTIONS) or kind is SimpleNamespace or hasattr(kind, "__dataclass_fields__"):
        return True
    return kind.__module__.partition(".")[0] not in sys.stdlib_module_names


def fields_of(value: Any) -> Fields:
    """Returns the entries, items or attributes of an object."""
    fields: Fields
    if isinstance(value, dict):
        fields = dict(value)
    elif isinstance(value, set):
        fields = dict.fromkeys(value)
    elif isinstance(value, _COLLECTIONS):
        fields = dict(enumerate(value))
    else:
        fields = attributes_of(value)

    return {**fields, SIZE: len(fields)}


def attributes_of(value: Any) -> Fields:
    """Returns the attributes of an instance."""
    # This is the instance's `__dict__`, or that and its slots.
    state: Any = object.__getstate__(value) if hasattr(type(value), "__slots__") else getattr(value, "__dict__", None)
    return {**(state[0] or {}), **state[1]} if isinstance(state, tuple) else dict(state or {})


def changed_names(before: Fields, after: Fields) -> list[Any]:
    """Returns the fields that were added, removed or set to another value."""
    return [name for name in before | after if not is_equal(before.get(name, ABSENT), after.get(name, ABSENT))]


def is_equal(one: Any, other: Any) -> bool:
    """Like ``==``, but false for distinct objects that cannot be compared, such as NumPy's arrays."""
    with suppress(Exception):
        return one is other or bool(one == other)
    return False


def uses(functions: Iterable[Any], name: Any) -> list[Use]:
    """Returns how functions use a field, in the order of their code. Uses in the functions that they call are missing."""
    return [use for function in functions for use, used in _uses_in(_code_of(function)) if use != "yields" and used == name]


def reads_after_yield(function: Any, name: Any) -> bool:
    """Returns whether the first use of a field after a ``yield`` reads it."""
    has_yielded = False
    for use, used in _uses_in(_code_of(function)):
        if use == "yields":
            has_yielded = True
        elif has_yielded and used == name:
            return use == "reads"
    return False


def _code_of(function: Any) -> CodeType | None:
    # A `partial` has its function in `func`.
    return getattr(inspect.unwrap(getattr(function, "func", function)), "__code__", None)


@lru_cache(_FUNCTIONS_MAX)
def _uses_in(code: CodeType | None) -> list[tuple[Use, Any]]:
    if not isinstance(code, CodeType):
        return []

    found: list[tuple[Use, Any]] = []
    for step, following in pairwise(dis.get_instructions(code)):
        if step.opname == "YIELD_VALUE":
            found.append(("yields", None))
        elif step.opname == "STORE_ATTR":
            found.append(("assigns", step.argval))
        elif step.opname in ("LOAD_ATTR", "LOAD_METHOD"):
            found.append(("reads", step.argval))
        elif step.opname in ("LOAD_CONST", "LOAD_SMALL_INT"):
            found.append(("assigns" if following.opname == "STORE_SUBSCR" else "reads", step.argval))
    return found
