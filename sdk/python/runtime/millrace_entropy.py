"""Warns if the application takes a token, a salt or a UUID while it loads, when the host's random numbers are constant."""

import os
import random
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import FrameType

import millrace_imports
from millrace_warnings import warn_once

_WRAPPERS = ("random", "secrets", "uuid")
"""The modules that call ``os.urandom`` on behalf of their caller."""

_original = os.urandom
_is_watching = False


def _urandom(size: int, /) -> bytes:
    # After `from os import urandom`, an application keeps this function.
    if _is_watching:
        _check_caller(sys._getframe(1))
    return _original(size)


def _check_caller(frame: FrameType) -> None:
    global _is_watching
    while frame.f_globals.get("__name__") in _WRAPPERS and frame.f_back is not None:
        frame = frame.f_back

    module = frame.f_globals.get("__name__")
    if module and millrace_imports.is_local(Path("/"), module):
        _is_watching = False
        warn_once(
            f"{frame.f_code.co_filename.lstrip('/')}, line {frame.f_lineno}, takes a random value while the application loads. "
            "It is the same in every job, so anybody can know it: take it inside a function, or use a secret"
        )


@contextmanager
def watching() -> Iterator[None]:
    """Warns about the first random value that the application's own code takes meanwhile."""
    global _is_watching
    _is_watching = True
    vars(os)["urandom"] = vars(random)["_urandom"] = _urandom
    try:
        yield
    finally:
        _is_watching = False
        vars(os)["urandom"] = vars(random)["_urandom"] = _original
