"""Lets ``select``, and with it ``selectors``, wait for the sockets of connectors.

Sending blocks, so a socket is always writable. Files are always ready.
"""

import errno
import math
import select
import time
from collections.abc import Iterable, Mapping
from typing import Any

from millrace_channels import FIRST_DESCRIPTOR, OPEN, error

_TURN_SECONDS = 0.005
"""The host waits for one connection at a time, so several take turns of this length."""


def _descriptor(file: Any) -> int:
    if not isinstance(file, int) and not hasattr(file, "fileno"):
        raise TypeError("argument must be an int, or have a fileno() method")
    descriptor: int = file if isinstance(file, int) else file.fileno()
    if descriptor < 0:
        raise ValueError(f"file descriptor cannot be a negative integer ({descriptor})")
    return descriptor


def _events(descriptor: int, wanted: int) -> int:
    if descriptor < FIRST_DESCRIPTOR:
        return wanted & (select.POLLIN | select.POLLOUT)
    if descriptor not in OPEN:
        return select.POLLNVAL
    is_readable = wanted & select.POLLIN and OPEN[descriptor].wait(0)
    return (select.POLLIN if is_readable else 0) | wanted & select.POLLOUT


def _ready(wanted: Mapping[int, int], timeout: float | None) -> dict[int, int]:
    """Waits until a descriptor has one of its events, and returns those that have."""
    deadline = math.inf if timeout is None else time.monotonic() + timeout
    while True:
        found = {descriptor: events for descriptor, mask in wanted.items() if (events := _events(descriptor, mask))}
        left = deadline - time.monotonic()
        if found or left <= 0:
            return found
        read = [OPEN[descriptor] for descriptor, mask in wanted.items() if mask & select.POLLIN]
        # Nothing can arrive at a pair or a listener while this instance waits.
        read = [channel for channel in read if channel.peer and not channel.is_paired]
        if read:
            read[0].wait(left if len(read) == 1 else min(left, _TURN_SECONDS))
        else:
            time.sleep(min(left, 1))


def _select(read: Iterable[Any], write: Iterable[Any], other: Iterable[Any], timeout: float | None = None, /) -> tuple[Any, ...]:
    if timeout is not None and timeout < 0:
        raise ValueError("timeout must be non-negative")
    groups = [(list(read), select.POLLIN), (list(write), select.POLLOUT), (list(other), 0)]
    wanted: dict[int, int] = {}
    for files, event in groups:
        for descriptor in map(_descriptor, files):
            wanted[descriptor] = wanted.get(descriptor, 0) | event
    found = _ready(wanted, timeout)
    if select.POLLNVAL in found.values():
        raise error(errno.EBADF)
    return tuple([file for file in files if found.get(_descriptor(file), 0) & event] for files, event in groups)


class _Poll:
    def __init__(self) -> None:
        self._wanted: dict[int, int] = {}

    def register(self, file: Any, events: int = select.POLLIN | select.POLLOUT) -> None:
        self._wanted[_descriptor(file)] = events

    def modify(self, file: Any, events: int) -> None:
        if _descriptor(file) not in self._wanted:
            raise error(errno.ENOENT)
        self.register(file, events)

    def unregister(self, file: Any) -> None:
        del self._wanted[_descriptor(file)]

    def poll(self, timeout_ms: float | None = None) -> list[tuple[int, int]]:
        return list(_ready(self._wanted, None if timeout_ms is None or timeout_ms < 0 else timeout_ms / 1000).items())


def install() -> None:
    """Replaces ``select.select`` and ``select.poll``. This has to happen before ``selectors`` is imported."""
    vars(select).update(select=_select, poll=_Poll)
