"""Fills ``os.environ`` before the first record. The interpreter's copy dates from the runtime's snapshot."""

import functools
import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from millrace import services

_read_by_builder: set[str] = set()


@contextmanager
def noting_reads() -> Iterator[None]:
    """Notes which variables are looked up meanwhile."""
    environ_class: Any = type(os.environ)
    look_up = environ_class.__getitem__

    def noted(self: object, name: str | bytes) -> object:
        _read_by_builder.add(os.fsdecode(name))
        try:
            return look_up(self, name)
        except KeyError as error:
            error.add_note("Environment variables are set after the graph is built: read them inside an operator's function.")
            raise

    environ_class.__getitem__ = noted
    try:
        yield
    finally:
        environ_class.__getitem__ = look_up


@functools.cache
def load() -> None:
    """Sets the job's variables, once. Fails if the builder has missed one of them."""
    request = json.dumps({"variables": sorted(_read_by_builder)})
    os.environ.update(json.loads(services.request(request)))
