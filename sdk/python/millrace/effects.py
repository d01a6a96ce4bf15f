"""Tells from a function's bytecode that it only reads its record, so that a chain need not look for changes.

The answer errs on the safe side: a function that is not understood may change its record, and merely runs more slowly.
"""

import builtins
import datetime
import dis
import json
import math
import re
from collections.abc import Iterator
from decimal import Decimal
from operator import attrgetter, itemgetter
from types import CodeType, FunctionType
from typing import Any

from millrace.tags import ATOMS

_WRITING_OPERATIONS = frozenset({"STORE_SUBSCR", "DELETE_SUBSCR", "STORE_SLICE", "STORE_ATTR", "DELETE_ATTR", "IMPORT_NAME"})
_ATTRIBUTE_OPERATIONS = frozenset({"LOAD_ATTR", "LOAD_METHOD", "LOAD_SUPER_ATTR"})
_GLOBAL_OPERATIONS = frozenset({"LOAD_GLOBAL", "LOAD_NAME"})

_IMMUTABLE_CLASSES = (
    *(str, int, float, bool, frozenset, Decimal, re.Pattern, re.Match),
    *(datetime.datetime, datetime.date, datetime.timedelta, datetime.timezone),
)

_READING_GLOBALS = (
    *_IMMUTABLE_CLASSES,
    *(abs, all, any, dict, enumerate, isinstance, len, list, max, min, print, range, round, set, sorted, sum, tuple, zip),
    *(datetime, json, math, re),
)

_READING_ATTRIBUTES = frozenset(
    {name for owner in (*_IMMUTABLE_CLASSES, datetime, math) for name in dir(owner) if not name.startswith("_")}
    | {"get", "items", "keys", "values", "dumps", "loads"}
)


def may_change_record(function: Any) -> bool:
    """Returns False only if a function cannot change its argument."""
    if isinstance(function, FunctionType):
        instructions = list(_instructions(function.__code__))
        # Without calls, it does not matter which attributes and globals it reads.
        if not any(_writes(instruction) or instruction.opname.startswith("CALL") for instruction in instructions):
            return False

    return not _is_harmless(function, set())


def _instructions(code: CodeType) -> Iterator[dis.Instruction]:
    """Yields the instructions of some code, and of the functions and generator expressions in it."""
    yield from dis.get_instructions(code)
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _instructions(constant)


def _writes(instruction: dis.Instruction) -> bool:
    is_in_place = instruction.opname == "BINARY_OP" and instruction.argrepr.endswith("=")
    return is_in_place or instruction.opname in _WRITING_OPERATIONS


def _is_harmless(value: Any, visited: set[FunctionType]) -> bool:
    """Returns whether a value, and each of its reading attributes, can be called without changing the arguments."""
    kind = type(value)
    if kind in ATOMS or kind in (attrgetter, itemgetter) or isinstance(value, datetime.tzinfo):
        return True
    if kind in (tuple, list, set, frozenset, dict):
        return ATOMS.issuperset(map(type, value.values() if kind is dict else value))
    if kind is FunctionType:
        return value in visited or _only_reads(value, visited)
    return kind in _IMMUTABLE_CLASSES or any(value is known for known in _READING_GLOBALS)


def _only_reads(function: FunctionType, visited: set[FunctionType]) -> bool:
    visited.add(function)
    used = [*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()]

    try:
        used += [cell.cell_contents for cell in function.__closure__ or ()]
    except ValueError:
        # A variable of the enclosing function has no value yet.
        return False

    for instruction in _instructions(function.__code__):
        name = instruction.argval
        if _writes(instruction):
            return False
        if instruction.opname in _ATTRIBUTE_OPERATIONS and name not in _READING_ATTRIBUTES:
            return False
        if instruction.opname in _GLOBAL_OPERATIONS:
            value = function.__globals__.get(name, getattr(builtins, name, None))
            # A global that is still None may be set to anything later.
            if value is None:
                return False
            used.append(value)

    return all(_is_harmless(value, visited) for value in used)
