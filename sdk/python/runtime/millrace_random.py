"""Gives each instance its own random numbers.

While a builder runs, the host's random numbers are constant. So every generator that the application has not seeded
itself is seeded anew before the first record.
"""

import random
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

_SHARED: random.Random = vars(random)["_inst"]
_seed = random.Random.seed
_setstate = random.Random.setstate
_unseeded: dict[int, Callable[[], None]] = {id(_SHARED): partial(_seed, _SHARED)}
"""The functions that seed generators anew."""


def _noted_seed(self: random.Random, a: Any = None, version: int = 2) -> None:
    _seed(self, a, version)
    if a is None:
        _unseeded[id(self)] = partial(_seed, self)
    else:
        _unseeded.pop(id(self), None)


def _noted_setstate(self: random.Random, state: Any) -> None:
    _setstate(self, state)
    _unseeded.pop(id(self), None)


def _use(seed: Any, setstate: Any) -> None:
    for name, method in (("seed", seed), ("setstate", setstate)):
        setattr(random.Random, name, method)
        setattr(random, name, getattr(_SHARED, name))


@contextmanager
def noting_seeds() -> Iterator[None]:
    """Notes which generators get a seed of their own meanwhile."""
    _use(_noted_seed, _noted_setstate)
    try:
        yield
    finally:
        _use(_seed, _setstate)


def is_noting_seeds() -> bool:
    """Returns whether a builder is running."""
    return random.Random.seed is _noted_seed


def seed_later(seed: Callable[[], None]) -> None:
    """Has a function seed other kinds of generators before the first record."""
    _unseeded[id(seed)] = seed


def seed_anew() -> None:
    """Seeds the generators that have no seed of their own, once."""
    while _unseeded:
        _unseeded.popitem()[1]()
