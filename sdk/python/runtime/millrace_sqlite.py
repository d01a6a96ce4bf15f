"""Warns about the modifiers ``localtime`` and ``utc``. The component's SQLite lacks them, and returns ``NULL``."""

import _sqlite3
import re
from typing import Any

from millrace_warnings import warn_once

_DATE_FUNCTION = re.compile(r"\b(date|time|datetime|julianday|unixepoch|strftime)\s*\(", re.IGNORECASE)
_MODIFIER = re.compile(r""",\s*['"](localtime|utc)['"]""", re.IGNORECASE)

_FACTORY_POSITION = 5
"""The index of ``factory`` among the parameters of ``connect``."""


def _check(sql: str) -> None:
    if _MODIFIER.search(sql) and _DATE_FUNCTION.search(sql):
        warn_once("SQLite's modifiers 'localtime' and 'utc' give NULL in Millrace's Python: convert the time with `datetime`")


class Cursor(_sqlite3.Cursor):
    """Checks scripts."""

    def executescript(self, script: str, /) -> Any:
        """Runs several statements."""
        _check(script)
        return super().executescript(script)


class Connection(_sqlite3.Connection):
    """Checks statements and scripts."""

    def __call__(self, sql: str, /) -> Any:
        """Compiles a statement. ``execute`` calls this only if the statement is not in its cache."""
        _check(sql)
        return super().__call__(sql)

    def cursor(self, factory: Any = Cursor) -> Any:
        """Returns a new cursor."""
        return super().cursor(factory)

    def executescript(self, script: str, /) -> Any:
        """Runs several statements."""
        _check(script)
        return super().executescript(script)


def _connect(*args: Any, **named: Any) -> Any:
    if len(args) <= _FACTORY_POSITION:
        named.setdefault("factory", Connection)
    return _sqlite3.connect(*args, **named)


def adapt(module: Any) -> None:
    """Adapts ``sqlite3.dbapi2``."""
    module.Connection = Connection
    module.connect = _connect
