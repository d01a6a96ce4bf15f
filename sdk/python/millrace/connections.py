"""TCP connections of the application's own connectors. The host holds them, and does TLS."""

import json
import math
from base64 import b64decode, b64encode
from collections.abc import Mapping
from typing import Any, Self

from millrace import services
from millrace.connectors import named

_SEND_BYTES_MAX = 1 << 20
"""Maximum size of one request's bytes, which are copied several times on their way."""

_WAIT_MS_MAX = 60_000
"""Maximum wait of one request."""


def _ask(verb: str, arguments: Any) -> Any:
    try:
        return json.loads(services.request(json.dumps({verb: arguments})))
    except services.ServiceError as error:
        kind = ConnectionRefusedError if "connection refused" in str(error).lower() else ConnectionError
        raise kind(str(error)) from None


class Connection:
    """A TCP connection, from ``ConnectorContext.connect``. Its failures are ``ConnectionError``s."""

    def __init__(self, host: str, port: int) -> None:
        self._handle: int | None = _ask("connect", [host, port])

    def _open_handle(self) -> int:
        if self._handle is None:
            raise ConnectionError("the connection is closed")
        return self._handle

    def start_tls(self, **options: str | bool | Mapping[str, str]) -> None:
        """Switches to TLS. The arguments are as in the option ``tls`` in ``docs/connect/connectors.md``, with ``_`` for ``-``."""
        _ask("startTls", [self._open_handle(), named(options)])

    def send(self, data: bytes | bytearray | memoryview) -> None:
        """Sends all bytes."""
        handle, view = self._open_handle(), memoryview(data).cast("B")
        for start in range(0, len(view), _SEND_BYTES_MAX):
            _ask("send", [handle, b64encode(view[start : start + _SEND_BYTES_MAX]).decode()])

    def receive(self, max_bytes: int = 65_536, timeout: float | None = None) -> bytes:
        """Returns up to ``max_bytes`` as soon as there are any, and ``b""`` once the peer has closed the connection.

        Raises ``TimeoutError`` if nothing arrives within ``timeout`` seconds.
        """
        left_ms = math.inf if timeout is None else max(0, timeout * 1000)
        while True:
            wait_ms = math.ceil(min(left_ms, _WAIT_MS_MAX))
            if (found := _ask("receive", [self._open_handle(), max_bytes, wait_ms])) is not None:
                return b64decode(found)
            left_ms -= wait_ms
            if left_ms <= 0:
                raise TimeoutError("timed out")

    def close(self) -> None:
        """Closes the connection, unless it is closed."""
        handle, self._handle = self._handle, None
        if handle is not None:
            _ask("close", handle)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()
