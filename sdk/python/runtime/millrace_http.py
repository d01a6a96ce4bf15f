"""Lets ``http.client``, and with it ``urllib`` and ``requests``, send by ``wasi:http``. Only connectors have sockets.

A connection gets a stand-in for its socket, which passes each whole request to the host. The host does TLS.
"""

import io
import json
from base64 import b64decode, b64encode
from http import HTTPStatus
from typing import Any, NamedTuple
from urllib.error import URLError
from urllib.parse import urlsplit

from millrace import services

_OF_CONNECTION = {"connection", "content-length", "transfer-encoding"}

_TIMEOUT_ENDINGS = ("timed out", "read timeout")
"""How the service's error ends if the time is over before the response, or during its body."""

_NO_RESPONSE_MARK = "ErrorCode::InternalError"
"""What the service's error contains if the connection was made, but no valid response came."""

_TRUNCATION_START = "internal error"
"""How the service's error starts if the connection has broken during the response's body."""


class RequestFailed(URLError, ConnectionError):
    """``urllib`` wraps errors only while it sends, and here they come with the response. So this one is both."""

    def __str__(self) -> str:
        return str(self.args[0])


class NoResponse(RequestFailed):
    """The server may have received the request."""


class Response(NamedTuple):
    """A response. The names of its headers are in lower case."""

    status: int
    reason: str
    headers: list[tuple[str, str]]
    body: bytes
    is_truncated: bool


def send(method: str, url: str, headers: list[tuple[str, str]], body: bytes, timeout: float | None) -> Response:
    """Sends a request whose header names are in lower case. Raises ``TimeoutError`` or ``RequestFailed``."""
    host = urlsplit(url).hostname or ""
    for name, value in headers:
        if name == "host" and _spelled(urlsplit(f"//{value}").hostname or "") != _spelled(host):
            raise RequestFailed(f"a request to {host} cannot have the header 'Host: {value}': put that name into the URL")

    request = {
        "method": method,
        "url": url,
        "headers": [header for header in headers if header[0] not in _OF_CONNECTION],
        "body": b64encode(body).decode(),
        "timeoutMs": None if timeout is None else max(1, int(timeout * 1000)),
    }
    _advance({"start": request})
    head = _advance({"wait": None})
    content, is_truncated = _receive_body()

    reason = next((status.phrase for status in HTTPStatus if status == head["status"]), "")
    kept = [(name, value) for name, value in head["headers"] if name not in ("connection", "transfer-encoding")]
    return Response(head["status"], reason, kept, content, is_truncated)


def _advance(step: dict[str, Any]) -> Any:
    try:
        return json.loads(services.request(json.dumps({"exchange": step})))
    except services.ServiceError as error:
        message = str(error)

    if message.endswith(_TIMEOUT_ENDINGS):
        raise TimeoutError(message)
    raise NoResponse(message) if _NO_RESPONSE_MARK in message else RequestFailed(message)


def _receive_body() -> tuple[bytes, bool]:
    """Returns the response's body, and whether it is truncated."""
    pieces = []
    try:
        while "body" in (part := _advance({"wait": None})):
            pieces.append(b64decode(part["body"]))
    except RequestFailed as error:
        if not str(error).startswith(_TRUNCATION_START):
            raise
        return b"".join(pieces), True
    return b"".join(pieces), False


class _Socket:
    def __init__(self, scheme: str, connection: Any) -> None:
        host = f"[{connection.host}]" if ":" in connection.host else connection.host
        self._origin = f"{scheme}://{host}:{connection.port}"
        self._sent = io.BytesIO()
        self.settimeout(connection.timeout)

    def settimeout(self, seconds: object) -> None:
        self._timeout = seconds if isinstance(seconds, int | float) else None

    def sendall(self, data: bytes) -> None:
        self._sent.write(data)

    def close(self) -> None:
        """There is nothing to close."""

    def makefile(self, *_args: object) -> io.BytesIO:
        """Sends the request, and returns the response as HTTP/1.1."""
        head, _, body = self._sent.getvalue().partition(b"\r\n\r\n")
        first, *lines = head.decode("latin-1").split("\r\n")
        method, target, _ = first.split(" ")
        headers = [(name.lower(), value.strip(" \t")) for name, _, value in (line.partition(":") for line in lines)]
        if ("transfer-encoding", "chunked") in headers:
            body = _unchunked(io.BytesIO(body))

        response = send(method, self._origin + target, headers, body, self._timeout)
        if response.is_truncated:
            response = _without_last_chunk(response)

        fields = [f"{name}: {value}" for name, value in response.headers]
        text = "\r\n".join([f"HTTP/1.1 {response.status} {response.reason}", *fields, "connection: close", "", ""])
        return io.BytesIO(text.encode("latin-1") + response.body)


def _without_last_chunk(response: Response) -> Response:
    """Returns a chunked response that never ends, so that each client raises its usual error when it reads the body."""
    headers = [header for header in response.headers if header[0] != "content-length"]
    chunk = b"%x\r\n%b\r\n" % (len(response.body), response.body) if response.body else b""
    return response._replace(headers=[*headers, ("transfer-encoding", "chunked")], body=chunk)


def _spelled(host: str) -> str:
    """Returns one spelling of a host's name."""
    return (host if host.isascii() else host.encode("idna").decode()).strip("[].").lower()


def _unchunked(body: io.BytesIO) -> bytes:
    chunks = []
    while size := int(body.readline(), 16):
        chunks.append(body.read(size))
        body.readline()
    return b"".join(chunks)


def _connection(base: Any, scheme: str, port: int) -> type:
    """Returns a subclass of a class of connections that has the stand-in, and ignores the arguments for TLS."""

    def start(self: Any, host: str, port: int | None = None, **options: Any) -> None:
        base.__init__(self, host, port, **{name: options[name] for name in ("timeout", "blocksize") if name in options})
        self.is_verified = True

    def connect(self: Any) -> None:
        self.sock = _Socket(scheme, self)

    return type(f"{scheme.upper()}Connection", (base,), {"default_port": port, "__init__": start, "connect": connect})


def adapt_client(client: Any) -> None:
    """Adapts ``http.client``."""
    client.HTTPConnection.connect = lambda self: setattr(self, "sock", _Socket("http", self))
    client.HTTPSConnection = _connection(client.HTTPConnection, "https", 443)
    client._create_https_context = lambda _version: None


def adapt_pools(pools: Any) -> None:
    """Adapts ``urllib3.connectionpool``."""
    pools.HTTPConnectionPool.ConnectionCls = _connection(pools.HTTPConnection, "http", 80)
    pools.HTTPSConnectionPool.ConnectionCls = _connection(pools.HTTPConnection, "https", 443)
