"""What the oracles share: a case, and random scalars that include the edges of their types."""

import math
import struct
from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random


@dataclass
class Results:
    """What Millrace made of a value. Each is `None` if it was refused, and `errors` then says why."""

    read: str | None  # The value as JSON.
    copied: bytes | None  # That JSON, written again.
    written: bytes | None  # The oracle's JSON, written.
    errors: list[str]


@dataclass
class Value:
    encoded: bytes
    json: str
    check: Callable[[Results], None]


@dataclass
class Case:
    schemas: list[tuple[str, str]]  # Names and texts. The last one defines the values.
    values: list[Value] = field(default_factory=list)
    newer: str | None = None


def integer(rng: Random, bits: int, signed: bool = True) -> int:
    low, high = (-(2 ** (bits - 1)), 2 ** (bits - 1) - 1) if signed else (0, 2**bits - 1)
    number = rng.getrandbits(rng.randint(1, bits - 1))
    return rng.choice([low, high, 0, 1, number, number, -number if signed else number])


def number(rng: Random, code: str) -> float:
    """Returns a float (`f`) or a double (`d`). There is only one NaN, since JSON has no place for its payload."""
    bits = struct.unpack(code, rng.randbytes(struct.calcsize(code)))[0]
    edge = rng.choice([0.0, -0.0, 1.0, 0.1, math.nan, math.inf, -math.inf])
    found = struct.unpack(code, struct.pack(code, rng.choice([bits, rng.uniform(0, 1000), edge])))[0]
    return math.nan if math.isnan(found) else found


def text(rng: Random) -> str:
    if rng.random() < 0.3:
        return rng.choice(["", "A", "NaN", "YWJj", "12.30", "@type", "long", "value"])
    return "".join(rng.choices('ab \x00\n"\\/{}[],:é\u2028😀', k=rng.choice([1, 5, 200])))
