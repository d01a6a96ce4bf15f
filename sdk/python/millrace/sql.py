"""Answers the calls of SQL: see ``sdk/core/PROTOCOL.md``. The SQL runtime checks the results against the declared type."""

import dataclasses
import json
import math
from collections.abc import Callable, Iterable, Mapping
from datetime import date, datetime, time
from decimal import Decimal
from functools import partial
from itertools import repeat
from typing import Any

from millrace.calls import blame
from millrace.results import Results
from millrace.tags import MARKER
from millrace.values import JSON, Values

Reader = Callable[[Any], Any]

# The conversions also take a map's keys, which are always text.
_READERS: dict[str, Reader] = {
    "BOOLEAN": lambda value: value in (True, "true"),
    "INT": int,
    "BIGINT": int,
    "DOUBLE": float,
    "DECIMAL": Decimal,
    "BYTES": bytes,
    "DATE": date.fromisoformat,
    "TIME": time.fromisoformat,
    "TIMESTAMP": datetime.fromisoformat,
}

_PARSED_KINDS = ("BOOLEAN", "INT", "BIGINT", "STRING", "TIMESTAMP_NANOS")
"""The types whose arguments need no conversion after parsing."""

_UNCONVERTED = frozenset({str, int, bool, type(None)})


def _parse(request: str) -> Any:
    # SQL's values have no tags, so a map whose key may be the marker must bypass the SDK's codec.
    if MARKER in request or "\\u" in request:
        return json.loads(request)
    return JSON.decode(request)


def _read(value: Any, kind: Any) -> Any:
    if value is None or kind == "STRING":
        return value
    match kind:
        case ["ARRAY", element]:
            return [_read(item, element) for item in value]
        case ["MAP", keys, values]:
            return {_read(key, keys): _read(item, values) for key, item in value.items()}
        case ["ROW", fields]:
            return {name: _read(value[name], field) for name, field in fields}
    # A datetime has no nanoseconds, so TIMESTAMP_NANOS stays text.
    return _READERS[kind](value) if kind in _READERS else value


def _read_column(column: list[Any], kind: Any) -> Iterable[Any]:
    """Converts the values of one parameter. It does so lazily, so that an error occurs in the call that has the value."""
    if kind in _PARSED_KINDS:
        return column
    if isinstance(kind, str) and kind in _READERS:
        convert = _READERS[kind]
        return (None if value is None else convert(value) for value in column)
    return map(_read, column, repeat(kind))


def _written(value: Any) -> Any:
    kind = type(value)
    if kind in _UNCONVERTED or (kind is float and math.isfinite(value)):
        return value

    match value:
        case str() | int():
            return value
        case float():
            return value if math.isfinite(value) else json.dumps(value)
        case Decimal():
            return str(value)
        case date() | time():
            return value.isoformat()
        case tuple() if hasattr(value, "_asdict"):
            return _written(value._asdict())
        case list() | tuple() | bytes() | bytearray():
            return [_written(item) for item in value]
        case Mapping():
            if None in value:
                raise TypeError("the key of a map cannot be None")
            return {_written(key): _written(item) for key, item in value.items()}
    if dataclasses.is_dataclass(value):
        return {field.name: _written(getattr(value, field.name)) for field in dataclasses.fields(value)}
    raise TypeError(f"SQL has no type for a {type(value).__name__}; convert it")


def _rows(results: Results, rows: Iterable[object] | None) -> list[Any]:
    if isinstance(rows, str | bytes | Mapping):
        raise TypeError(f"a table function yields rows or returns a list of them, not a {type(rows).__name__}")
    # A generator may change a row after it has yielded it, so each is copied at once.
    return [] if rows is None else [_written(row) for row in results.records(rows)]


class SqlFunction:
    """Maps the arguments of many calls to a line of JSON for each result."""

    def __init__(self, name: str, function: Callable[..., Any], values: Values, *, is_table: bool) -> None:
        self._name = name
        self._function = function
        self._write = partial(_rows, Results(function, values, may_be_none=False)) if is_table else _written
        self._unconverted = frozenset() if is_table else _UNCONVERTED

    def __call__(self, text: str) -> str:
        batch = _parse(text)
        kinds = batch["types"]
        columns = [batch["arguments"][first :: len(kinds)] for first in range(len(kinds))]

        results: list[Any] = []
        try:
            self._call_each(list(map(_read_column, columns, kinds)), batch["count"], results)
        except Exception as error:
            error.add_note(f"In the SQL function {self._name}")
            blame(error, self._function, "arguments", [column[len(results)] for column in columns])
            raise
        return JSON.write_lines(results)

    def _call_each(self, columns: list[Iterable[Any]], count: int, results: list[Any]) -> None:
        """Appends the result of each call. ``map`` would take a function's ``StopIteration`` for the end of the batch."""
        function, write, unconverted = self._function, self._write, self._unconverted

        # Packing and unpacking a tuple costs more than a simple function.
        if len(columns) == 1:
            for argument in columns[0]:
                result = function(argument)
                results.append(result if type(result) in unconverted else write(result))
            return

        for arguments in zip(*columns, strict=True) if columns else repeat((), count):
            result = function(*arguments)
            results.append(result if type(result) in unconverted else write(result))
