"""Sources and sinks that the application writes itself. ``docs/connect/writing-connectors.md`` has their semantics.

A connector has an instance of its own, so it keeps its variables and connections until its attempt ends. That may
happen before or after any call, without a notice. An exception fails the attempt.
"""

import json
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any, Generic, Literal, TypeAlias, TypeVar, get_args

from millrace import calls, services
from millrace.connections import Connection
from millrace.connectors import Sink, Source, one_of
from millrace.windows import length_ms

T = TypeVar("T")

CustomRecords: TypeAlias = Literal["json", "text", "bytes"]
Status: TypeAlias = Literal["more", "idle", "finished"]


@dataclass(frozen=True)
class ConnectorContext:
    """What a connector knows about its subtask, and what it may use."""

    subtask: int
    """The number of the subtask, from 0."""
    parallelism: int
    """The number of subtasks."""
    attempt: int
    """Rises with each start of the subtask, so a target can fence earlier attempts."""
    checkpointed: bool
    """Whether the job takes periodic checkpoints."""

    def secret(self, name: str) -> str:
        """Returns the current value of a secret that the connector lists in ``secrets``."""
        value: str = json.loads(services.request(json.dumps({"secret": name})))
        return value

    def connect(self, host: str, port: int) -> Connection:
        """Connects to a host and port that are granted to the tenant. The module ``socket`` works, too."""
        return Connection(host, port)


@dataclass(frozen=True)
class Polled(Generic[T]):
    """The result of ``SourceReader.poll``."""

    records: Iterable[T]
    offset: str
    """Where to resume after these records."""
    status: Status = "more"
    """``"idle"`` if the split has no further records for now, and ``"finished"`` if it never will."""
    wait: timedelta | None = None
    """With ``"idle"``: the time until the next poll."""


class SourceReader(ABC, Generic[T]):
    """Reads splits of a source. Only ``poll`` is required."""

    def splits(self) -> Iterable[str]:
        """Returns all splits that there are now. By default there is one."""
        return [""]

    @abstractmethod
    def poll(self, split: str, offset: str) -> Polled[T]:
        """Reads some records after an offset, which is empty at the beginning of the split.

        Otherwise the previous call has returned it, perhaps in another instance. Checkpoints wait for this call, so
        return ``"idle"`` instead of waiting for long.
        """

    def checkpointed(self, split: str, offset: str) -> None:
        """Learns that the records before an offset will not be asked for again. A notice may be lost."""

    def backlog(self, split: str, offset: str) -> int | None:
        """Returns the number of records after an offset, if it is known."""
        return None

    def tick(self) -> None:
        """Runs about once a second between the other calls, for keepalives."""


class SinkWriter(ABC, Generic[T]):
    """Writes transactions to a target. With only ``write``, it delivers at least once."""

    @abstractmethod
    def write(self, transaction: str, records: list[T]) -> None:
        """Adds records to a transaction, which begins with its first records. No name is used twice."""

    def prepare(self, transaction: str) -> str | None:
        """Makes a transaction durable, but not visible. The checkpoint stores the result for ``commit``."""
        return None

    def commit(self, transaction: str, prepared: str) -> None:
        """Makes a prepared transaction visible. A repeated call, also in another subtask or job, must change nothing."""

    def recover(self) -> Iterable[str]:
        """Returns the uncommitted transactions that the target holds, whoever has written them."""
        return []

    def abort(self, transaction: str) -> None:
        """Discards an uncommitted transaction. The call may be repeated."""

    def tick(self) -> None:
        """Runs about once a second between the other calls, for keepalives."""


@dataclass(frozen=True)
class CustomSource(Source[T]):
    """A source of the application."""

    open: Callable[[ConnectorContext], SourceReader[T]] = field(kw_only=True)


@dataclass(frozen=True)
class CustomSink(Sink[T]):
    """A sink of the application."""

    open: Callable[[ConnectorContext], SinkWriter[T]] = field(kw_only=True)


def custom_source(
    open: Callable[[ConnectorContext], SourceReader[T]],
    records: CustomRecords = "json",
    secrets: Iterable[str] = (),
    *,
    bounded: bool = False,
    discovery_interval: timedelta | None = None,
) -> Source[T]:
    """Returns a source whose readers ``open`` creates, in their own instances. They may read the named ``secrets``.

    All splits of a ``bounded`` source finish. The splits are listed once, or again after each ``discovery_interval``.
    """
    options = {**_options(open, secrets), "bounded": bounded}
    if discovery_interval is not None:
        options["discovery-interval"] = length_ms(discovery_interval)
    return CustomSource("guest", one_of(records, get_args(CustomRecords)), options, open=open)


def custom_sink(
    open: Callable[[ConnectorContext], SinkWriter[T]], records: CustomRecords = "json", secrets: Iterable[str] = ()
) -> Sink[T]:
    """Returns a sink whose writers ``open`` creates, in their own instances. They may read the named ``secrets``."""
    return CustomSink("guest", one_of(records, get_args(CustomRecords)), _options(open, secrets), open=open)


def _options(open: object, secrets: Iterable[str]) -> dict[str, Any]:
    if not callable(open):
        raise TypeError(f"a connector needs a class or a function that creates it from a context, but got {open!r}")
    calls.check(open)
    if isinstance(secrets, str):
        raise TypeError(f"secrets has to be a list of names: write [{secrets!r}]")
    return {"secrets": list(secrets)}
