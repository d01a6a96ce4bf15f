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


def native(connector: str, *given: Records | Mapping[str, Any], records: Records | None = None, **options: Any) -> Native:
    """Returns a source or sink of the host by its name: ``native("mqtt", "json", url=…)``.

    The format of the records is ``"text"`` by default. ``docs/connect/connectors.md`` lists the options; write ``_`` for
    ``-``. They may also be a ``dict``, before or after the format, as in JavaScript.
    """
    formats: list[Any] = [] if records is None else [records]
    listed: dict[str, Any] = {}
    for argument in given:
        if isinstance(argument, Mapping):
            listed.update(argument)
        else:
            formats.append(argument)

    if len(formats) > 1:
        raise TypeError(f"native() takes one format, and options by name or as a dict, but got {formats!r}")
    chosen: Any = formats[0] if formats else "text"
    return Native(connector, one_of(chosen, get_args(Records)), named(listed) | named(options))


def named(options: Mapping[str, Any]) -> dict[str, Any]:
    """Returns keyword arguments under the names of a connector's options."""
    return {name.replace("_", "-"): value for name, value in options.items()}


def one_of(given: T, formats: tuple[str, ...]) -> T:
    """Returns a format, if it is among these."""
    if given not in formats:
        raise ValueError(f"there is no format {given!r} here: use one of {', '.join(formats)}")
    return given
