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
_unseeded: dict[int, random.Random] = {id(_SHARED): _SHARED}


def _noted_seed(self: random.Random, a: Any = None, version: int = 2) -> None:
    _seed(self, a, version)
    if a is None:
        _unseeded[id(self)] = self
    else:
        _unseeded.pop(id(self), None)


@contextmanager
def noting_seeds() -> Iterator[None]:
    """Notes which generators get a seed of their own meanwhile."""
    shared_seed = random.seed
    setattr(random.Random, "seed", _noted_seed)  # noqa: B010 - the type checker refuses an assignment
    vars(random)["seed"] = _SHARED.seed
    try:
        yield
    finally:
        setattr(random.Random, "seed", _seed)  # noqa: B010
        vars(random)["seed"] = shared_seed


def seed_anew() -> None:
    """Seeds the generators that have no seed of their own, once."""
    while _unseeded:
        _seed(_unseeded.popitem()[1])
