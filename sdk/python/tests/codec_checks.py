"""Compares the native codec with the general one on seeded random classes and values, in CPython and in the runtime."""

import json
import random
import struct
from collections import namedtuple
from dataclasses import field, is_dataclass, make_dataclass

import samples

from millrace.tags import MARKER, Refused
from millrace.values import Values

CHARACTERS = 'abc ,]}/"\\\b\f\n\r\t\0\x1f\x7fü\u2028\ufdd0😀'


def random_class(rng, name):
    """Defines a dataclass or a named tuple in this module. Returns it with its number of fields."""
    names = rng.sample(["id", "user", "größe", "items", "x" * 100, "parent"], rng.randrange(5))
    if rng.random() < 0.2:
        kind = namedtuple(name, names)
    else:
        fields = [(each, rng.choice([int, str | None, list[int]]), field(default=None)) for each in names]
        bases = rng.choice([(), (), (samples.Plain,)])
        kind = make_dataclass(name, fields, bases=bases, frozen=rng.random() < 0.3, slots=rng.random() < 0.3)

    kind.__module__ = __name__
    return globals().setdefault(name, kind), len(names)


def random_text(rng):
    return "".join(rng.choices(rng.choice([CHARACTERS, CHARACTERS + "x" * 99]), k=rng.choice([0, 1, 7, 8, 9, 30])))


def random_atom(rng):
    number = rng.choice([-1, 1]) * rng.choice([rng.getrandbits(rng.randrange(70)), 2**63, 10**18 - 1])
    any_float = struct.unpack("d", rng.randbytes(8))[0]
    return rng.choice([None, True, False, number, number, random_text(rng), random_text(rng), rng.random(), any_float])


def random_value(rng, classes, earlier, depth):
    """Returns a value that is mostly of the common types. It may repeat an ``earlier`` object."""
    chance = rng.random()
    if chance < 0.04:
        return samples.value(rng, 0)
    if chance < 0.06 and earlier:
        return rng.choice(earlier)
    if chance < 0.3 or depth == 0:
        return random_atom(rng)

    kind, size = rng.choice([*classes, *((container, rng.randrange(4)) for container in (list, tuple, dict, dict))])
    parts = [random_value(rng, classes, earlier, depth - 1) for _ in range(size)]
    if kind is dict:
        value = {random_text(rng) if rng.random() < 0.97 else rng.choice([1, MARKER]): part for part in parts}
    else:
        value = kind(parts) if kind in (list, tuple) else kind(*parts)

    if is_dataclass(value) and hasattr(value, "__dict__") and rng.random() < 0.05:
        vars(value)["extra"] = 1
    earlier.append(value)
    return value


def outcome(function, values):
    try:
        return function(values)
    except Refused as error:
        return error.args


def described(value):
    """Also shows extra attributes, and whether an object occurs twice."""
    text = GENERAL.write(GENERAL.state(value))
    return samples.shown(value), text.count('"extra"'), text.count('"pickled"')


GENERAL = Values(is_exact=True, native=None)


def compare_value(fast, general, value, seed):
    conversions = [
        lambda values: values.write([values.record(value), values.state(value)]),
        lambda values: values.write_lines([{}, values.record(value)]),
        lambda values: values.write(values.selected_key(value)),
        lambda values: described(values.read(general.write(general.record(value)))),
        lambda values: described(values.copy(value)),
        lambda values: described(values.copy_state(value)),
    ]
    for number, convert in enumerate(conversions):
        found, expected = outcome(convert, fast), outcome(convert, general)
        assert found == expected, f"seed {seed}, conversion {number}: {found!a} != {expected!a}"


def compare(native, seeds):
    """Returns the share of containers that the native codec has written itself."""
    is_native = []
    for seed in seeds:
        rng = random.Random(seed)
        is_exact = seed % 3 > 0
        fast, general = Values(is_exact=is_exact, native=native), Values(is_exact=is_exact, native=None)
        classes = [random_class(rng, f"Class{seed}_{number}") for number in range(3 if is_exact else 0)]

        for _ in range(8):
            value = random_value(rng, classes, [], 3)
            compare_value(fast, general, value, seed)
            is_native.append(type(outcome(fast.record, [value])) is bytes)

        # Other programs write JSON with spaces and escapes.
        foreign = {f"_{random_text(rng)}": [random_atom(rng), {}, []] for _ in range(4)}
        text = json.dumps(foreign, indent=rng.choice([None, 1, "\t"])).replace("/", "\\/")
        assert samples.shown(fast.read(text)) == samples.shown(foreign), f"seed {seed}"

    return sum(is_native) / len(is_native)
