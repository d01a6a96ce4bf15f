"""Gives each instance its own random numbers.

While a builder runs, the host's random numbers are constant. So every generator that the application has not seeded
itself is seeded anew before the first record.
"""

import random
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

_SHARED: random.Random = vars(random)["_inst"]
_seed = random.Random.seed
_setstate = random.Random.setstate
_unseeded: dict[int, random.Random] = {id(_SHARED): _SHARED}


def _noted_seed(self: random.Random, a: Any = None, version: int = 2) -> None:
    _seed(self, a, version)
    if a is None:
        _unseeded[id(self)] = self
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


def seed_anew() -> None:
    """Seeds the generators that have no seed of their own, once."""
    while _unseeded:
        _seed(_unseeded.popitem()[1])
