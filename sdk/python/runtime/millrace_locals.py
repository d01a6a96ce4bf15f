"""Gives each worker of a thread pool its own values in every ``threading.local``, although all run on one thread.

The values are exchanged when a worker starts or ends a call, so that reading them costs nothing extra.
"""

import _thread
import threading
from collections.abc import Callable
from typing import Any, NamedTuple, Self
from weakref import WeakKeyDictionary, ref


class _Entry(NamedTuple):
    local: Callable[[], Any]
    args: tuple[object, ...]
    named: dict[str, object]
    waiting: WeakKeyDictionary[object, dict[str, object]]
    """The values of the owners that are not running."""


_entries: dict[int, _Entry] = {}
_owner: object = threading.main_thread()


class Local(_thread._local):
    """Stands in for ``threading.local``."""

    __slots__ = ()

    def __new__(cls, /, *args: object, **named: object) -> Self:
        """Notes the object, and the arguments with which each worker initializes it."""
        local = super().__new__(cls, *args, **named)
        key = id(local)
        _entries[key] = _Entry(ref(local, lambda _: _entries.pop(key)), args, named, WeakKeyDictionary())
        return local


def owner() -> object:
    """Returns whose values the objects have."""
    return _owner


def switch_to(new_owner: object) -> None:
    """Puts the current values aside, and gives all objects those of another owner."""
    global _owner
    unused = []
    for entry in list(_entries.values()):
        if (local := entry.local()) is None:
            continue
        if new_owner not in entry.waiting:
            unused.append((local, entry))

        values = vars(local)
        entry.waiting[_owner] = values.copy()
        values.clear()
        values.update(entry.waiting.pop(new_owner, {}))
    _owner = new_owner

    for local, entry in unused:
        type(local).__init__(local, *entry.args, **entry.named)


def install() -> None:
    """Replaces ``threading.local``."""
    vars(threading)["local"] = Local
