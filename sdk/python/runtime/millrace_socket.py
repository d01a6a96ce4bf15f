"""Lets the module ``socket`` make TCP connections through the host, in connectors.

This replaces parts of ``_socket``, so the standard library's own ``makefile`` and ``create_connection`` build on it.
The host resolves names and grants access by name, so a name serves as its own address.
"""

import _socket
import errno
from contextlib import suppress
from typing import Any, NoReturn

import millrace_pairs
from millrace_channels import FIRST_DESCRIPTOR, OPEN, Channel, error
from millrace_pairs import LOOPBACK

from millrace import services

_OUTSIDE = "only connectors have sockets: use custom_source or custom_sink, or send requests with urllib or requests"


class Socket:
    """Stands in for ``_socket.socket``. ``connect`` and ``send`` block, whatever the timeout is."""

    # The subclass declares `__weakref__`, which a base must not have.
    __slots__ = ("__dict__",)

    _descriptor = -1

    def __init__(self, family: int = -1, type: int = -1, proto: int = -1, fileno: int | None = None) -> None:
        if not services.is_connector:
            raise error(errno.EACCES, _OUTSIDE)
        if family not in (-1, _socket.AF_INET, _socket.AF_INET6) or type not in (-1, _socket.SOCK_STREAM):
            raise error(errno.EPROTONOSUPPORT, "a connector has only TCP sockets")
        if fileno is not None and fileno not in OPEN:
            raise error(errno.EBADF)
        self._family = _socket.AF_INET if family == -1 else family
        self._timeout = _socket.getdefaulttimeout()
        self._descriptor = Channel().descriptor if fileno is None else fileno

    family = property(lambda self: self._family)
    type = property(lambda _self: _socket.SOCK_STREAM)
    proto = property(lambda _self: _socket.IPPROTO_TCP)
    timeout = property(lambda self: self._timeout)

    @property
    def _channel(self) -> Channel:
        if self._descriptor not in OPEN:
            raise error(errno.EBADF)
        return OPEN[self._descriptor]

    def connect(self, address: tuple[Any, ...]) -> None:
        host, port = address[:2]
        if host in LOOPBACK and isinstance(port, int) and port >= FIRST_DESCRIPTOR:
            millrace_pairs.connect(self._channel, host, port)
        else:
            self._channel.connect(_host(host), _port(port))

    def connect_ex(self, address: tuple[Any, ...]) -> int:
        try:
            self.connect(address)
        except OSError as failure:
            return failure.errno or errno.EIO
        return 0

    def send(self, data: Any, flags: int = 0) -> int:
        connection = self._channel.connection
        try:
            connection.send(data)
        except ConnectionError as failure:
            raise error(errno.EPIPE, str(failure)) from None
        return memoryview(data).nbytes

    def sendall(self, data: Any, flags: int = 0) -> None:
        self.send(data, flags)

    def recv(self, size: int, flags: int = 0) -> bytes:
        if size < 0:
            raise ValueError("negative buffersize in recv")
        channel = self._channel
        if channel.peer is None:
            raise error(errno.ENOTCONN)
        timeout = 0 if flags & _socket.MSG_DONTWAIT else self._timeout
        if not channel.wait(timeout, size if flags & _socket.MSG_WAITALL else min(size, 1)) and not channel.arrived:
            raise self._would_block() if timeout == 0 else TimeoutError("timed out")
        if channel.failure and not channel.arrived:
            raise channel.failure.with_traceback(None)
        found = bytes(channel.arrived[:size])
        if not flags & _socket.MSG_PEEK:
            del channel.arrived[:size]
        return found

    def _would_block(self) -> OSError:
        return error(errno.EAGAIN)

    def recv_into(self, buffer: Any, nbytes: int = 0, flags: int = 0) -> int:
        view = memoryview(buffer).cast("B")
        if nbytes > len(view):
            raise ValueError("buffer too small for requested bytes")
        found = self.recv(nbytes or len(view), flags)
        view[: len(found)] = found
        return len(found)

    def settimeout(self, seconds: float | None) -> None:
        if seconds is not None and seconds < 0:
            raise ValueError("Timeout value out of range")
        self._timeout = None if seconds is None else float(seconds)

    def gettimeout(self) -> float | None:
        return self._timeout

    def setblocking(self, flag: bool) -> None:
        self.settimeout(None if flag else 0)

    def getblocking(self) -> bool:
        return self._timeout != 0

    def setsockopt(self, *_option: object) -> None:
        """The host chooses the options."""

    def getsockopt(self, level: int, option: int, size: int | None = None) -> int | bytes:
        if size is not None:
            return bytes(size)
        return _socket.SOCK_STREAM if (level, option) == (_socket.SOL_SOCKET, _socket.SO_TYPE) else 0

    def getpeername(self) -> tuple[str, int]:
        if (peer := self._channel.peer) is None:
            raise error(errno.ENOTCONN)
        return peer

    def getsockname(self) -> tuple[str, int]:
        return self._channel.address

    def bind(self, address: tuple[Any, ...]) -> None:
        """Accepts "any address, any port", which some clients give as their default, and the first step to a pair."""
        if address[0] not in ("", "0.0.0.0", "::", *LOOPBACK) or address[1] != 0:
            self._refuse()
        if address[0] in LOOPBACK:
            self._channel.address = address[0], self._descriptor

    def listen(self, _backlog: int = 0) -> None:
        if self._channel.address[0] not in LOOPBACK:
            self._refuse()
        self._channel.backlog = self._channel.backlog or []

    def _accept(self) -> tuple[int, Any]:
        if not self._channel.backlog:
            raise error(errno.EAGAIN, "only the connector itself can connect to its listener")
        accepted = self._channel.backlog.pop(0)
        return accepted.descriptor, accepted.peer

    def _refuse(self, *_args: object) -> NoReturn:
        raise error(errno.ENOTSUP, "a connector's sockets are TCP clients: they cannot choose their address or serve others")

    sendto = recvfrom = recvfrom_into = _refuse

    def shutdown(self, how: int) -> None:
        self.getpeername()
        if how != _socket.SHUT_RDWR:
            raise error(errno.ENOTSUP, "a connector cannot close one direction of a connection: use SHUT_RDWR")
        self._channel.disconnect()

    def fileno(self) -> int:
        return self._descriptor

    def detach(self) -> int:
        descriptor, self._descriptor = self._descriptor, -1
        return descriptor

    def close(self) -> None:
        if channel := OPEN.get(Socket.detach(self)):
            channel.close()

    def __del__(self) -> None:
        with suppress(OSError):
            Socket.close(self)


def _host(host: str | bytes | None) -> str:
    return (host.decode() if isinstance(host, bytes) else host) or "localhost"


def _port(port: int | str | bytes | None) -> int:
    with suppress(ValueError):
        if 0 <= (number := int(port or 0)) < 65_536:
            return number
    raise _socket.gaierror(_socket.EAI_SERVICE, f"the port has to be a number up to 65535, but is {port!r}")


def _gethostbyname(host: str | bytes | None) -> str:
    if not services.is_connector:
        raise _socket.gaierror(_socket.EAI_FAIL, _OUTSIDE)
    return _host(host)


def _getaddrinfo(host: Any, port: Any, family: int = 0, type: int = 0, proto: int = 0, flags: int = 0) -> list[tuple[Any, ...]]:
    name = _gethostbyname(host)
    family = family or (_socket.AF_INET6 if ":" in name else _socket.AF_INET)
    address = (name, _port(port), 0, 0) if family == _socket.AF_INET6 else (name, _port(port))
    return [(family, type or _socket.SOCK_STREAM, proto or _socket.IPPROTO_TCP, "", address)]


def _gethostbyaddr(_address: str) -> NoReturn:
    raise _socket.herror(1, "a component cannot look up the names of addresses")


def install() -> None:
    """Replaces the parts of ``_socket``. This has to happen before ``socket`` is imported."""
    vars(_socket).update(
        socket=Socket,
        SocketType=Socket,
        getaddrinfo=_getaddrinfo,
        gethostbyname=_gethostbyname,
        gethostbyname_ex=lambda host: (host, [], [_gethostbyname(host)]),
        gethostbyaddr=_gethostbyaddr,
        # Otherwise urllib3 opens a socket while it is imported. The host connects to IPv6 addresses nonetheless.
        has_ipv6=False,
    )
