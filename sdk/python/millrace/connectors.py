"""Sources and sinks of the host: their names, options and record formats."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Generic, Literal, TypeAlias, TypeVar, get_args

T = TypeVar("T")

Records: TypeAlias = Literal["text", "json", "csv", "bytes", "fields"]

Crossing: TypeAlias = Literal["json", "msgpack", "text"]
"""The format of records sent between components. MessagePack carries the same values as JSON."""


@dataclass(frozen=True)
class Source(Generic[T]):
    """A connector that reads records."""

    connector: str
    records: Records | Mapping[str, Any]
    options: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class Sink(Generic[T]):
    """A connector that writes records."""

    connector: str
    records: Records | Mapping[str, Any]
    options: Mapping[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class Native(Source[Any], Sink[Any]):
    """A source or sink that is given by its name."""


def native(connector: str, records: Records = "text", **options: Any) -> Native:
    """Returns a source or sink of the host by its name.

    ``docs/connect/connectors.md`` lists the options; write ``_`` for ``-``.
    """
    return Native(connector, one_of(records, get_args(Records)), named(options))


def named(options: Mapping[str, Any]) -> dict[str, Any]:
    """Returns keyword arguments under the names of a connector's options."""
    return {name.replace("_", "-"): value for name, value in options.items()}


def one_of(given: T, formats: tuple[str, ...]) -> T:
    """Returns a format, if it is among these."""
    if given not in formats:
        raise ValueError(f"there is no format {given!r} here: use one of {', '.join(formats)}")
    return given
