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


class RequestFailed(URLError, ConnectionError):
    """``urllib`` wraps errors only while it sends, and here they come with the response. So this one is both."""

    def __str__(self) -> str:
        return str(self.args[0])


class Response(NamedTuple):
    """A whole response. The names of its headers are in lower case."""

    status: int
    reason: str
    headers: list[tuple[str, str]]
    body: bytes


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
    try:
        answer = json.loads(services.request(json.dumps({"http": request})))
    except services.ServiceError as error:
        raise (TimeoutError if str(error).endswith(_TIMEOUT_ENDINGS) else RequestFailed)(str(error)) from None

    reason = next((status.phrase for status in HTTPStatus if status == answer["status"]), "")
    kept = [(name, value) for name, value in answer["headers"] if name not in ("connection", "transfer-encoding")]
    return Response(answer["status"], reason, kept, b64decode(answer["body"]))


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
        fields = [f"{name}: {value}" for name, value in response.headers]
        text = "\r\n".join([f"HTTP/1.1 {response.status} {response.reason}", *fields, "connection: close", "", ""])
        return io.BytesIO(text.encode("latin-1") + response.body)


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
