"""The forms of values that JSON lacks. Savepoints hold them, so a form that was released must stay readable."""

import dataclasses
import importlib
import io
import pickle
from base64 import b64decode, b64encode
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Sequence
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import MAX_PREC, Context, Decimal
from enum import Enum
from functools import cache, reduce
from typing import Any
from uuid import UUID
from zoneinfo import ZoneInfo

from millrace import hints

MARKER = "\ufdd0"

ATOMS = frozenset({str, int, float, bool, type(None)})
"""The types that are their own frozen form."""

_TEXT = frozenset({str})

Freeze = Callable[[Any], Any]


class Refused(TypeError):
    """A value cannot be passed on or stored."""


def tag(kind: str, plain: Any, *more: Any) -> dict[str, list[Any]]:
    """Returns a tag. ``plain`` is what a sink gets."""
    return {MARKER: [kind, plain, *more]}


def is_flat_tuple(value: Any) -> bool:
    """Returns whether a value is a tuple of atoms, which needs no copy."""
    return type(value) is tuple and ATOMS.issuperset(map(type, value))


def freezer(other: Callable[[Any, Freeze], Any], *, has_lists: bool = True, inner: Freeze | None = None) -> Freeze:
    """Returns a function that copies lists and ``dict``s with string keys, and passes anything else to ``other``.

    ``inner`` freezes their parts; by default, the function itself does.
    """

    def freeze(value: Any) -> Any:
        kind = type(value)
        if kind in ATOMS:
            return value
        if kind is list and has_lists:
            return value[:] if ATOMS.issuperset(map(type, value)) else [part(item) for item in value]
        if kind is dict and _TEXT.issuperset(map(type, value)) and MARKER not in value:
            if ATOMS.issuperset(map(type, value.values())):
                return value.copy()
            return {name: part(item) for name, item in value.items()}
        return other(value, part)

    part = inner or freeze
    return freeze


@cache
def named(name: str) -> Any:
    module, _, path = name.partition(":")
    try:
        return reduce(getattr, path.split("."), importlib.import_module(module))
    except (ImportError, AttributeError):
        raise missing(module, path) from None


def missing(module: str, path: str) -> Refused:
    """Returns the error for a definition that a stored value names."""
    return Refused(
        f"a value needs {module}.{path}, which does not exist. If it was renamed or moved, keep `{path} = NewName` in {module}"
    )


@cache
def name_of(definition: Any) -> str:
    """Returns the name by which another instance finds a class or function."""
    name = f"{getattr(definition, '__module__', '')}:{getattr(definition, '__qualname__', '')}"
    if "<" in name or name.startswith(":") or not _is_named(name, definition):
        raise Refused(f"a value needs {definition!r}, which has to be defined by that name at the top of a module")
    return name


def _is_named(name: str, definition: Any) -> bool:
    try:
        return named(name) is definition
    except Refused:
        return False


def _pairs(value: dict[Any, Any], freeze: Freeze) -> list[list[Any]]:
    return [[freeze(key), freeze(item)] for key, item in value.items()]


def _with_default(value: defaultdict[Any, Any], freeze: Freeze) -> Any:
    try:
        factory = value.default_factory and name_of(value.default_factory)
    except Refused as error:
        raise Refused(f"{error}. Give the defaultdict such a function, or a type, as in `defaultdict(int)`") from None
    return tag("map", _pairs(value, freeze), "default", factory)


def _time(value: datetime | time, freeze: Freeze) -> Any:
    kind, zone = type(value).__name__, value.tzinfo
    if type(zone) is ZoneInfo and zone.key is not None:
        return tag(kind, value.isoformat(), value.fold, zone.key)
    if zone is None or zone is UTC or (type(zone) is timezone and str(zone) == str(timezone(zone.utcoffset(None)))):
        return tag(kind, value.isoformat(), value.fold)
    return pickled(value, value.isoformat())


class _Pickler(pickle.Pickler):
    def reducer_override(self, value: Any) -> Any:
        """Gives classes what their tags have, so that they can change in the same ways."""
        kind: Any = type(value)
        if is_only_fields(kind) and not _pickles_itself(kind):
            parts = (_fields(value, _same), _others(value, _same), hints.stamp(kind))
            return object.__new__, (kind,), parts, None, None, fill
        if _is_named_tuple(value) and not _pickles_itself(kind):
            return named_tuple, (list(value), kind, " ".join(kind._fields), hints.stamp(kind))
        if isinstance(value, Enum):
            return member, (value.value, kind, _member_name(value))
        return NotImplemented


def _same(value: Any) -> Any:
    return value


@cache
def _pickles_itself(kind: Any) -> bool:
    names = ("__reduce_ex__", "__reduce__", "__getstate__", "__setstate__")
    own = [getattr(kind, name) for name in names if getattr(kind, name, None) is not getattr(object, name, None)]
    return any(getattr(method, "__module__", None) != "dataclasses" for method in own)


def pickled(value: Any, *plain: Any, see: Callable[[Any], None] | None = None) -> Any:
    """Returns the tag of a pickled value. ``see`` gets each object inside it."""
    name = type(value).__name__
    pickler = _Pickler(file := io.BytesIO(), 5)
    try:
        pickler.dump(value)
    except (pickle.PicklingError, TypeError, AttributeError) as error:
        raise Refused(f"a {name} cannot be passed on or stored, because it cannot be pickled: {error}") from None
    if see is not None:
        for _, part in pickler.memo.copy().values():
            if part is not value:
                see(part)
    text = b64encode(file.getvalue()).decode()
    return tag("pickled", *plain, text) if plain else tag("opaque", name, text)


@cache
def is_only_fields(kind: Any) -> bool:
    """Returns whether a class is a dataclass, and not also a list, an exception or the like."""
    return hasattr(kind, "__dataclass_fields__") and all(base.__module__ != "builtins" for base in kind.__mro__[:-1])


@cache
def field_names(kind: Any) -> tuple[str, ...]:
    return tuple(field.name for field in dataclasses.fields(kind))


def _fields(value: Any, freeze: Freeze) -> dict[str, Any]:
    return {name: freeze(getattr(value, name)) for name in field_names(value.__class__)}


def _others(value: Any, freeze: Freeze) -> dict[str, Any]:
    fields = field_names(value.__class__)
    return {name: freeze(item) for name, item in getattr(value, "__dict__", {}).items() if name not in fields}


def _is_named_tuple(value: Any) -> bool:
    return isinstance(value, tuple) and hasattr(type(value), "_fields") and not getattr(value, "__dict__", None)


def _member_name(value: Enum) -> str | None:
    """A combination of flags has none."""
    return value.name if value.name in type(value).__members__ else None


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


def tagged(value: Any, inner: Freeze) -> Any:
    """Returns the tag of a value, or None if it has to be pickled. ``inner`` freezes its parts."""
    kind: Any = type(value)
    if known := _FREEZERS.get(kind):
        return known(value, inner)
    if isinstance(value, Enum):
        return tag("enum", inner(value.value), name_of(kind), _member_name(value))
    if _is_named_tuple(value):
        return tag("namedtuple", [inner(item) for item in value], name_of(kind), " ".join(kind._fields), hints.stamp(kind))
    if is_only_fields(kind):
        return tag("dataclass", _fields(value, inner), name_of(kind), _others(value, inner), hints.stamp(kind))
    if kind is object:
        raise Refused("an object() would not equal itself after serialization: use a member of an Enum")
    return None


def plain_forms(value: Any, inner: Freeze) -> list[Any]:
    """Returns what a sink gets for a pickled value, if anything."""
    return [inner(plain(value)) for base, plain in _BASES if isinstance(value, base)][:1]


def freeze(value: Any, inner: Freeze) -> Any:
    """Returns the tag of a value. ``inner`` freezes its parts."""
    return tagged(value, inner) or pickled(value, *plain_forms(value, inner))


def freeze_key(value: Any, inner: Freeze) -> Any:
    """Like ``freeze``, but equal keys get the same form."""
    if type(value) is list:
        raise Refused("a list cannot be a key: use a tuple, which also finds the state that was stored for the list")
    if type(value) is Decimal and value.is_finite():
        return tag("decimal", f"{value.normalize(Context(prec=MAX_PREC)):f}" if value else "0")
    if is_only_fields(value.__class__):
        if not all(field.compare for field in dataclasses.fields(value)):
            raise Refused(f"a {type(value).__name__} cannot be a key, because it does not compare all of its fields")
        return tag("dataclass", _fields(value, inner), name_of(value.__class__), {})
    frozen = freeze(value, inner)
    if frozen[MARKER][0] in ("pickled", "opaque"):
        raise Refused(f"this {type(value).__name__} cannot be a key: convert it to a string, a number or a tuple")
    if frozen[MARKER][0] in ("enum", "namedtuple"):
        # State is stored by a key's text, so that has nothing which describes the class.
        del frozen[MARKER][3:]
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
        return defaultdict(named(factory) if factory else None, items)
    return Counter(items) if kind == "counter" else OrderedDict(items) if kind == "ordered" else items


def _zoned(value: datetime | time, fold: int, zone: str | None = None) -> Any:
    if not fold and not zone:
        return value
    return value.replace(fold=fold, tzinfo=ZoneInfo(zone) if zone else value.tzinfo)


def fill(value: Any, parts: tuple[dict[str, Any], dict[str, Any], int | None]) -> None:
    """Sets the fields of a dataclass without running its ``__init__``. A field that was added since gets its default.

    Pickles name this function, ``named_tuple`` and ``member``.
    """
    stored, others, _stamp = parts
    attributes = dict(others)
    for field in dataclasses.fields(value):
        if field.name in stored:
            attributes[field.name] = stored[field.name]
        elif field.name in others:
            continue
        elif field.default is not dataclasses.MISSING:
            attributes[field.name] = field.default
        elif field.default_factory is not dataclasses.MISSING:
            attributes[field.name] = field.default_factory()
        else:
            raise Refused(f"a stored {type(value).__name__} has no field {field.name}: give the field a default")
    for attribute, item in attributes.items():
        object.__setattr__(value, attribute, item)


def _dataclass(stored: dict[str, Any], name: str, others: dict[str, Any], stamp: int | None = None) -> Any:
    value = named(name).__new__(named(name))
    fill(value, (stored, others, stamp))
    return value


def named_tuple(items: list[Any], kind: Any, names: str | None = None, _stamp: int | None = None) -> Any:
    """Restores a named tuple. A field that has moved is found by its name, and a renamed one by its position."""
    stored = names.split() if names else kind._fields
    if len(items) == len(kind._fields) and not has_moved(stored, kind):
        return kind._make(items)
    if not names or not has_moved(stored, kind) and len(items) < len(kind._fields):
        return kind(*items)
    return kind(**{name: item for name, item in zip(stored, items, strict=True) if name in kind._fields})


def has_moved(stored: Sequence[str], kind: Any) -> bool:
    """Returns whether a field of a named tuple is at another position now."""
    fields = kind._fields
    return tuple(stored) != fields and any(name in fields and fields.index(name) != at for at, name in enumerate(stored))


def member(value: Any, kind: Any, name: str | None = None) -> Any:
    """Restores a member of an enum. Its name comes first, since ``auto()`` changes the values when a member is added."""
    return kind[name] if name in kind.__members__ else kind(value)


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
    "enum": lambda value, name, *more: member(value, named(name), *more),
    "namedtuple": lambda items, name, *more: named_tuple(items, named(name), *more),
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
