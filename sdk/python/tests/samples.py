"""Seeded random values of all the types that come back as they went in."""

import random
import struct
from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass, field, fields, is_dataclass
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum, Flag, IntEnum, StrEnum
from fractions import Fraction
from typing import Any, NamedTuple
from uuid import UUID
from zoneinfo import ZoneInfo


class Colour(Enum):
    RED = (1, "r")
    BLUE = 2


class Level(IntEnum):
    LOW = 1


class Unit(StrEnum):
    METRE = "m"


class Access(Flag):
    READ = 1
    WRITE = 2


class Pair(NamedTuple):
    left: Any
    right: Any


@dataclass(frozen=True, slots=True)
class Frozen:
    inner: Any


@dataclass
class Open:
    inner: Any
    seen: list = field(default_factory=list)


class Plain:
    def __init__(self, inner):
        self.inner = inner


TEXTS = ["", "a", 'ü\n"\\', "😀", "a\ud83d", "\ude00b", "\ufdd0", "NaN", "2024-01-02", "\0"]
FLOATS = [0.1, -0.0, 1.0, 1e22, 5e-324, float("inf"), float("-inf"), float("nan")]
ZONES = [None, UTC, timezone(timedelta(hours=5, minutes=45)), ZoneInfo("Europe/Berlin")]


def key(rng, depth=2):
    """Returns a value that can be a key."""
    makers = [
        lambda: rng.choice([None, True, False, *TEXTS]),
        lambda: rng.choice([-1, 1]) * rng.getrandbits(rng.choice([4, 53, 64, 200])),
        lambda: rng.random() + 0.25,
        lambda: rng.randbytes(rng.randrange(5)),
        lambda: datetime(2024, 10, 27, 2, 30, 0, rng.randrange(10**6), rng.choice(ZONES), fold=rng.randrange(2)),
        lambda: date.fromordinal(rng.randrange(1, 3_000_000)),
        lambda: time(rng.randrange(24), 59, tzinfo=rng.choice(ZONES[:3])),
        lambda: timedelta(rng.randrange(-(10**8), 10**8), microseconds=rng.randrange(10**9)),
        lambda: Decimal(f"{rng.getrandbits(120)}.{rng.randrange(100)}1"),
        lambda: UUID(int=rng.getrandbits(128)),
        lambda: rng.choice([Colour.RED, Colour.BLUE, Level.LOW, Unit.METRE, Access.READ | Access.WRITE]),
    ]
    nested = [
        lambda: tuple(key(rng, depth - 1) for _ in range(rng.randrange(3))),
        lambda: frozenset(key(rng, depth - 1) for _ in range(rng.randrange(3))),
        lambda: Pair(key(rng, depth - 1), key(rng, depth - 1)),
        lambda: Frozen(key(rng, depth - 1)),
    ]
    return rng.choice(makers + nested * 2 if depth else makers)()


def value(rng, depth=3):
    """Returns any value."""

    def some():
        return [value(rng, depth - 1) for _ in range(rng.randrange(4))]

    def entries():
        return {key(rng, 1): item for item in some()}

    makers = [
        lambda: key(rng),
        lambda: rng.choice([*FLOATS, struct.unpack("d", rng.randbytes(8))[0]]),
        lambda: rng.choice([10**5_000 + 1, Decimal("-0.10"), Decimal("NaN"), Fraction(1, 3), 2j, bytearray(b"\xff"), range(3)]),
        lambda: datetime(2024, 1, 1, tzinfo=timezone(timedelta(hours=1), "CET")),
    ]
    nested = [
        some,
        entries,
        lambda: {rng.choice(TEXTS): item for item in some()},
        lambda: tuple(some()),
        lambda: {key(rng, 1) for _ in range(3)},
        lambda: rng.choice([OrderedDict, Counter, lambda items: defaultdict(list, items)])(entries()),
        lambda: deque(some(), rng.choice([None, 5])),
        lambda: rng.choice([Open, Frozen, Plain, lambda inner: Pair(inner, 1)])(value(rng, depth - 1)),
    ]
    return rng.choice(makers + nested if depth else makers)()


def of(seed):
    """Returns a key and a value."""
    rng = random.Random(seed)
    return key(rng), value(rng)


def shown(found):
    """Returns a text that differs if types or contents do. It is the same in all versions of Python."""
    if isinstance(found, dict):
        inner = [f"{shown(name)}: {shown(item)}" for name, item in found.items()] + [getattr(found, "default_factory", "")]
    elif isinstance(found, set | frozenset):
        inner = sorted(map(shown, found))
    elif isinstance(found, list | tuple | deque):
        inner = [*map(shown, found), getattr(found, "maxlen", "")]
    elif is_dataclass(found):
        inner = [shown(getattr(found, part.name)) for part in fields(found)]
    elif isinstance(found, Plain):
        inner = [shown(found.inner)]
    else:
        inner = [hex(found) if type(found) is int else ascii(found)]
    return f"{type(found).__name__}({', '.join(map(str, inner))})"
