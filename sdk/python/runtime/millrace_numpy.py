"""Gives each instance its own random numbers from NumPy, as ``millrace_random`` does for the standard library."""

import gc
from types import ModuleType
from typing import Any

import millrace_random

SEEDING_MODULE = "numpy.random.bit_generator"
"""It asks the host for the entropy of every generator that has no seed, through its global ``randbits``."""


def note_seeds(module: ModuleType) -> None:
    """Notes the entropy that NumPy gets while the application loads, and replaces it before the first record."""
    randbits = module.randbits
    entropies: set[int] = set()

    def noted_randbits(count: int) -> int:
        entropy: int = randbits(count)
        entropies.add(entropy)
        return entropy

    def seed_anew() -> None:
        vars(module)["randbits"] = randbits

        # NumPy's types cannot be patched to register their instances.
        for found in gc.get_objects():
            if issubclass(type(found), module.BitGenerator) and _is_seeded_from(found, entropies, module.SeedSequence):
                found.__setstate__(type(found)().__getstate__())

    if millrace_random.is_noting_seeds():
        vars(module)["randbits"] = noted_randbits
        millrace_random.seed_later(seed_anew)


def _is_seeded_from(generator: Any, entropies: set[int], sequence_type: Any) -> bool:
    if generator.seed_seq is not None:
        entropy = getattr(generator.seed_seq, "entropy", None)
        return isinstance(entropy, int) and entropy in entropies

    # `np.random.seed()` discards its sequence, after copying all but the first of its words to the generator's key.
    second_word = generator.state["state"]["key"][1]
    return any(sequence_type(entropy).generate_state(2)[1] == second_word for entropy in entropies)
