"""The forms of values that JSON lacks. Savepoints hold them, so a form that was released must stay readable."""

import dataclasses
import importlib
import pickle
from base64 import b64decode, b64encode
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable
from datetime import date, datetime, time, timedelta, timezone
from decimal import MAX_PREC, Context, Decimal
from enum import Enum
from functools import cache, reduce
from typing import Any
from uuid import UUID
from zoneinfo import ZoneInfo

MARKER = "\ufdd0"

Freeze = Callable[[Any], Any]


class Refused(TypeError):
    """A value cannot be passed on or stored."""


def tag(kind: str, plain: Any, *more: Any) -> dict[str, list[Any]]:
    """Returns a tag. ``plain`` is what a sink gets."""
    return {MARKER: [kind, plain, *more]}


@cache
def _named(name: str) -> Any:
    module, _, path = name.partition(":")
    try:
        return reduce(getattr, path.split("."), importlib.import_module(module))
    except (ImportError, AttributeError):
        raise Refused(f"a value needs {module}.{path}, which does not exist. State that has it needs it to stay") from None


@cache
def _name_of(definition: Any) -> str:
    """Returns the name by which another instance finds a class or function."""
    name = f"{getattr(definition, '__module__', '')}:{getattr(definition, '__qualname__', '')}"
    if "<" in name or name.startswith(":") or not _is_named(name, definition):
        raise Refused(f"a value needs {definition!r}, which has to be defined by that name at the top of a module")
    return name


def _is_named(name: str, definition: Any) -> bool:
    try:
        return _named(name) is definition
    except Refused:
        return False


def _pairs(value: dict[Any, Any], freeze: Freeze) -> list[list[Any]]:
    return [[freeze(key), freeze(item)] for key, item in value.items()]


def _with_default(value: defaultdict[Any, Any], freeze: Freeze) -> Any:
    return tag("map", _pairs(value, freeze), "default", value.default_factory and _name_of(value.default_factory))


def _time(value: datetime | time, freeze: Freeze) -> Any:
    kind, zone = type(value).__name__, value.tzinfo
    if type(zone) is ZoneInfo and zone.key is not None:
        return tag(kind, value.isoformat(), value.fold, zone.key)
    if zone is None or (type(zone) is timezone and str(zone) == str(timezone(zone.utcoffset(None)))):
        return tag(kind, value.isoformat(), value.fold)
    return _pickled(value, value.isoformat())


def _pickled(value: Any, *plain: Any) -> Any:
    name = type(value).__name__
    try:
        pickled = b64encode(pickle.dumps(value, 5)).decode()
    except (pickle.PicklingError, TypeError, AttributeError) as error:
        raise Refused(f"a {name} cannot be passed on or stored, because it cannot be pickled: {error}") from None
    return tag("pickled", *plain, pickled) if plain else tag("opaque", name, pickled)


@cache
def _is_only_fields(kind: Any) -> bool:
    """Returns whether a class is a dataclass, and not also a list, an exception or the like."""
    return hasattr(kind, "__dataclass_fields__") and all(base.__module__ != "builtins" for base in kind.__mro__[:-1])


def _fields(value: Any, freeze: Freeze) -> dict[str, Any]:
    return {field.name: freeze(getattr(value, field.name)) for field in dataclasses.fields(value)}


_FREEZERS: dict[type, Callable[[Any, Freeze], Any]] = {
    tuple: lambda value, freeze: tag("tuple", [freeze(item) for item in value]),
    dict: lambda value, freeze: tag("map", _pairs(value, freeze)),
    Counter: lambda value, freeze: tag("map", _pairs(value, freeze), "counter"),
    OrderedDict: lambda value, freeze: tag("map", _pairs(value, freeze), "ordered"),
    defaultdict: _with_default,
    set: lambda value, freeze: tag("set", [freeze(item) for item in value]),
    frozenset: lambda value, freeze: tag("set", [freeze(item) for item in value], "frozen"),
    deque: lambda value, freeze: tag("deque", [freeze(item) for item in value], value.maxlen),
    bytes: lambda value, _: tag("bytes", b64encode(value).decode()),
    bytearray: lambda value, _: tag("bytes", b64encode(value).decode(), "array"),
    datetime: _time,
    time: _time,
    date: lambda value, _: tag("date", value.isoformat()),
    timedelta: lambda value, _: tag("timedelta", value.total_seconds(), value.days, value.seconds, value.microseconds),
    Decimal: lambda value, _: tag("decimal", str(value)),
    UUID: lambda value, _: tag("uuid", str(value)),
}

_BASES: tuple[tuple[type, Callable[[Any], Any]], ...] = (
    (str, str.__str__),
    (int, int.__int__),
    (float, float.__float__),
    (dict, dict),
    (list, list),
    (tuple, list),
    (date, lambda value: value.isoformat()),
)
"""The types whose subclasses a sink can write, with the conversion for it."""


def freeze(value: Any, inner: Freeze) -> Any:
    """Returns the tag of a value. ``inner`` freezes its parts."""
    kind: Any = type(value)
    if freezer := _FREEZERS.get(kind):
        return freezer(value, inner)
    if isinstance(value, Enum):
        return tag("enum", inner(value.value), _name_of(kind))
    if isinstance(value, tuple) and hasattr(kind, "_fields") and not getattr(value, "__dict__", None):
        return tag("namedtuple", [inner(item) for item in value], _name_of(kind))
    if _is_only_fields(kind):
        fields = _fields(value, inner)
        others = {name: inner(item) for name, item in getattr(value, "__dict__", {}).items() if name not in fields}
        return tag("dataclass", fields, _name_of(kind), others)
    return _pickled(value, *[inner(plain(value)) for base, plain in _BASES if isinstance(value, base)][:1])


def freeze_key(value: Any, inner: Freeze) -> Any:
    """Like ``freeze``, but equal keys get the same form."""
    if type(value) is list:
        raise Refused("a list cannot be a key: use a tuple, which also finds the state that was stored for the list")
    if type(value) is Decimal and value.is_finite():
        return tag("decimal", f"{value.normalize(Context(prec=MAX_PREC)):f}" if value else "0")
    if _is_only_fields(value.__class__):
        if not all(field.compare for field in dataclasses.fields(value)):
            raise Refused(f"a {type(value).__name__} cannot be a key, because it does not compare all of its fields")
        return tag("dataclass", _fields(value, inner), _name_of(value.__class__), {})
    frozen = freeze(value, inner)
    if frozen[MARKER][0] in ("pickled", "opaque"):
        raise Refused(f"this {type(value).__name__} cannot be a key: convert it to a string, a number or a tuple")
    return frozen


def canonical(frozen: Any) -> Any:
    """Returns one form for all frozen keys that the core takes for the same."""
    if type(frozen) is float and frozen.is_integer() and abs(frozen) < 2**53:
        return int(frozen)
    if type(frozen) is list:
        return [canonical(item) for item in frozen]
    if type(frozen) is not dict:
        return frozen
    fields = {name: canonical(frozen[name]) for name in sorted(frozen)}
    if MARKER in fields and fields[MARKER][0] in ("set", "map"):
        fields[MARKER][1].sort(key=repr)
    return fields


def as_key(read: Any) -> Any:
    """Restores the tuples of a key, which the core stores as lists."""
    if type(read) is list:
        return tuple([as_key(item) for item in read])
    return {name: as_key(item) for name, item in read.items()} if type(read) is dict else read


def _map(pairs: list[list[Any]], kind: str = "", factory: str | None = None) -> dict[Any, Any]:
    items = {key: item for key, item in pairs}
    if kind == "default":
        return defaultdict(_named(factory) if factory else None, items)
    return Counter(items) if kind == "counter" else OrderedDict(items) if kind == "ordered" else items


def _zoned(value: datetime | time, fold: int, zone: str | None = None) -> Any:
    return value.replace(fold=fold, tzinfo=ZoneInfo(zone) if zone else value.tzinfo)


def _dataclass(stored: dict[str, Any], name: str, others: dict[str, Any]) -> Any:
    """Restores an instance without running its ``__init__``. A field that was added since gets its default."""
    kind = _named(name)
    value = kind.__new__(kind)
    for field in dataclasses.fields(kind):
        if field.name in stored:
            others[field.name] = stored[field.name]
        elif field.default is not dataclasses.MISSING:
            others[field.name] = field.default
        elif field.default_factory is not dataclasses.MISSING:
            others[field.name] = field.default_factory()
        else:
            raise Refused(f"a stored {kind.__name__} has no field {field.name}: give the field a default")
    for attribute, item in others.items():
        object.__setattr__(value, attribute, item)
    return value


def _unpickled(_plain: Any, pickled: str) -> Any:
    # The core escapes whatever looks like a tag in data from outside, so this was pickled by the application.
    return pickle.loads(b64decode(pickled))


_THAWERS: dict[str, Callable[..., Any]] = {
    "tuple": tuple,
    "folded": lambda pair: (as_key(pair[0]), pair[1]),
    "map": _map,
    "set": lambda items, frozen=None: frozenset(items) if frozen else set(items),
    "deque": deque,
    "bytes": lambda text, array=None: bytearray(b64decode(text)) if array else b64decode(text),
    "float": float,
    "datetime": lambda text, *more: _zoned(datetime.fromisoformat(text), *more),
    "time": lambda text, *more: _zoned(time.fromisoformat(text), *more),
    "date": date.fromisoformat,
    "timedelta": lambda _seconds, *parts: timedelta(*parts),
    "decimal": Decimal,
    "uuid": UUID,
    "enum": lambda value, name: _named(name)(value),
    "namedtuple": lambda items, name: (
        _named(name)._make(items) if len(items) == len(_named(name)._fields) else _named(name)(*items)
    ),
    "dataclass": _dataclass,
    "pickled": _unpickled,
    "opaque": _unpickled,
}


def thaw(found: dict[str, Any]) -> Any:
    """Returns the value of a tag, and any other object unchanged."""
    if MARKER not in found or len(found) != 1:
        return found
    kind, *parts = found[MARKER]
    return _THAWERS[kind](*parts)
