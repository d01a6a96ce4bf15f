"""What a kernel would keep for a socket: its descriptor, its connection, and the bytes that have arrived.

The host cannot tell whether a connection is readable without reading it, so a channel reads ahead.
"""

import errno
import os
from itertools import count
from typing import Any, Protocol

from millrace.connections import Connection

FIRST_DESCRIPTOR = 1 << 16
"""Descriptors from this one on are channels. Those of files are lower, and so are real ports."""

_READ_AHEAD_BYTES = 65_536

_descriptors = count(FIRST_DESCRIPTOR)

OPEN: dict[int, "Channel"] = {}
"""The channels by their descriptors."""


def error(code: int, text: str | None = None) -> OSError:
    """Returns the subclass of ``OSError`` for a code."""
    return OSError(code, text or os.strerror(code))


class Transport(Protocol):
    """The host's ``Connection``, or one end of a pair."""

    def send(self, data: bytes) -> None: ...
    def receive(self, max_bytes: int, timeout: float | None, /) -> bytes: ...
    def start_tls(self, **options: Any) -> None: ...
    def close(self) -> None: ...


class Channel:
    """One end of a TCP connection, perhaps not yet connected."""

    def __init__(self) -> None:
        self.descriptor = next(_descriptors)
        self.address = "0.0.0.0", 0
        self.peer: tuple[str, int] | None = None
        self.arrived = bytearray()
        self.has_ended = False
        self.failure: OSError | None = None
        self.is_paired = False
        self.backlog: list[Channel] | None = None
        """Of a listener: the channels that it has not yet accepted."""
        self._connection: Transport | None = None
        OPEN[self.descriptor] = self

    @property
    def connection(self) -> Transport:
        """The connection, which has to be open."""
        if self._connection is None:
            raise error(errno.EPIPE if self.peer else errno.ENOTCONN)
        return self._connection

    def connect(self, host: str, port: int) -> None:
        """Connects, within the host's time limit."""
        if self.peer is not None:
            raise error(errno.EISCONN)
        try:
            self.attach(Connection(host, port), (host, port))
        except ConnectionError as failure:
            is_refused = isinstance(failure, ConnectionRefusedError)
            raise error(errno.ECONNREFUSED if is_refused else errno.ECONNABORTED, str(failure)) from None

    def attach(self, connection: Transport, peer: tuple[str, int]) -> None:
        """Becomes connected."""
        self._connection, self.peer = connection, peer

    def wait(self, timeout: float | None, wanted_bytes: int = 1) -> bool:
        """Returns whether a read of so many bytes can return or fail, after waiting for that."""
        while len(self.arrived) < wanted_bytes and not self.has_ended and self.failure is None:
            if self._connection is None:
                return self.backlog != []
            try:
                found = self._connection.receive(_READ_AHEAD_BYTES, timeout)
            except TimeoutError:
                return False
            except ConnectionError as failure:
                self.failure = error(errno.ECONNRESET, str(failure))
            else:
                self.arrived += found
                self.has_ended = not found
        return True

    def disconnect(self) -> None:
        """Closes the connection, and keeps the descriptor."""
        connection, self._connection, self.has_ended = self._connection, None, True
        if connection is not None:
            connection.close()

    def close(self) -> None:
        """Closes the connection and the descriptor."""
        OPEN.pop(self.descriptor, None)
        for waiting in self.backlog or ():
            waiting.close()
        self.disconnect()
