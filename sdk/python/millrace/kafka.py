"""Topics of Apache Kafka. Further keyword arguments are options of the connector ``kafka``; write ``_`` for ``-``."""

from collections.abc import Mapping, Sequence
from typing import Any, Literal, NotRequired, TypeAlias, TypedDict, get_args

from millrace.connectors import Sink, Source, named, one_of

KeyFormat: TypeAlias = Literal["text", "json", "bytes"]

ValueFormat: TypeAlias = Literal[
    "text", "json", "bytes", "avro-confluent", "protobuf-confluent", "json-confluent", "debezium-json", "debezium-avro-confluent"
]
"""The formats of a schema registry need ``schema_registry={"url": …}``. Functions get and return their values as JSON."""


class Record(TypedDict):
    """A whole Kafka record. A sink needs only ``value``, and ``topic`` if it has none of its own."""

    key: NotRequired[Any]
    value: Any
    """``None`` deletes the key from a compacted topic."""
    headers: NotRequired[Sequence[Sequence[Any]] | Mapping[str, str | bytes | None]]
    """A source gives a list of ``[name, bytes or None]``."""
    topic: NotRequired[str]
    partition: NotRequired[int]
    offset: NotRequired[int]
    timestamp: NotRequired[int]


def _options(brokers: str, value: ValueFormat, options: Mapping[str, Any], *, is_source: bool) -> dict[str, Any]:
    one_of(value, get_args(ValueFormat))
    is_raw = value in ("text", "bytes") or (value == "json" and not is_source)
    properties = {"bootstrap.servers": brokers, **options.get("properties", {})}
    return {**({} if is_raw else {"format": value}), **named(options), "properties": properties}


def _part(value: ValueFormat) -> KeyFormat:
    return "text" if value == "text" else "bytes" if value == "bytes" else "json"


def _whole(key: KeyFormat, value: ValueFormat) -> dict[str, Any]:
    return {"kafka": {"key": one_of(key, get_args(KeyFormat)), "value": _part(value)}}


def _topics(topics: str | Sequence[str]) -> dict[str, Any]:
    return {"topics": [topics] if isinstance(topics, str) else list(topics)} if topics else {}


def values(brokers: str, topics: str | Sequence[str], value: ValueFormat = "text", **options: Any) -> Source[Any]:
    """Reads the values of topics."""
    return Source("kafka", _part(value), {**_topics(topics), **_options(brokers, value, options, is_source=True)})


def records(
    brokers: str, topics: str | Sequence[str], value: ValueFormat = "text", *, key: KeyFormat = "text", **options: Any
) -> Source[Record]:
    """Reads whole records: keys, values, headers and positions."""
    return Source("kafka", _whole(key, value), {**_topics(topics), **_options(brokers, value, options, is_source=True)})


def write_values(brokers: str, topic: str, value: ValueFormat = "text", **options: Any) -> Sink[Any]:
    """Writes each record as a value without a key."""
    return Sink("kafka", _part(value), {"topic": topic, **_options(brokers, value, options, is_source=False)})


def write_records(
    brokers: str, topic: str | None, value: ValueFormat = "text", *, key: KeyFormat = "text", **options: Any
) -> Sink[Record]:
    """Writes whole records. Without a topic, each record names its own."""
    own = {} if topic is None else {"topic": topic}
    return Sink("kafka", _whole(key, value), {**own, **_options(brokers, value, options, is_source=False)})
