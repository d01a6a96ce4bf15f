"""Pairs of sockets within one instance. Clients and ``socket.socketpair`` make them to wake up their own ``select``.

They listen on a free loopback port and connect to it. That port is the listener's descriptor, which is above all real
ports. So nothing reaches the host, and no real server is hidden.
"""

import errno
import time

from millrace_channels import OPEN, Channel, error

LOOPBACK = ("127.0.0.1", "::1", "localhost")

_BUFFER_BYTES_MAX = 1 << 18
_BACKLOG_MAX = 128


class _End:
    """Stands in for the host's connection, and delivers to the other channel at once."""

    def __init__(self, other: Channel) -> None:
        self._other = other

    def send(self, data: bytes) -> None:
        if self._other.has_ended:
            raise ConnectionError("the other socket of the pair is closed")
        if len(self._other.arrived) >= _BUFFER_BYTES_MAX:
            raise error(errno.EAGAIN)
        self._other.arrived += data

    def receive(self, _max_bytes: int, timeout: float | None, /) -> bytes:
        # There is no other thread that could send meanwhile.
        if timeout is None:
            raise error(errno.EDEADLK)
        if timeout:
            time.sleep(timeout)
        raise TimeoutError

    def start_tls(self, **_options: object) -> None:
        raise ConnectionError("a pair of sockets has no TLS")

    def close(self) -> None:
        self._other.has_ended = True


def connect(client: Channel, host: str, port: int) -> None:
    """Connects to a listener of this instance."""
    backlog = OPEN[port].backlog if port in OPEN else None
    if client.peer is not None:
        raise error(errno.EISCONN)
    if backlog is None or len(backlog) >= _BACKLOG_MAX:
        raise error(errno.ECONNREFUSED)
    server = Channel()
    client.address, server.address = (host, client.descriptor), (host, port)
    client.attach(_End(server), server.address)
    server.attach(_End(client), client.address)
    client.is_paired = server.is_paired = True
    backlog.append(server)
