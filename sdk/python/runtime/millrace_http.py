"""Lets ``http.client``, and with it ``urllib`` and ``requests``, send by ``wasi:http``. Only connectors have sockets.

A connection gets a stand-in for its socket, which passes each whole request to the host. The host does TLS.
"""

import io
import json
import sys
from base64 import b64decode, b64encode
from collections.abc import Callable, Sequence
from http import HTTPStatus
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any
from urllib.error import URLError
from urllib.parse import urlsplit

from millrace import services

_OF_CONNECTION = {"connection", "content-length", "transfer-encoding"}


class _RequestFailed(URLError, ConnectionError):
    """``urllib`` wraps errors only while it sends, and here they come with the response. So this one is both."""

    def __str__(self) -> str:
        return str(self.args[0])


class _Socket:
    def __init__(self, scheme: str, connection: Any) -> None:
        host = f"[{connection.host}]" if ":" in connection.host else connection.host
        self._origin = f"{scheme}://{host}:{connection.port}"
        self._host = connection.host
        self._sent = io.BytesIO()
        self.settimeout(connection.timeout)

    def settimeout(self, seconds: object) -> None:
        self._timeout_ms = max(1, int(seconds * 1000)) if isinstance(seconds, int | float) else None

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
        for name, value in headers:
            if name == "host" and _spelled(urlsplit(f"//{value}").hostname or "") != _spelled(self._host):
                raise _RequestFailed(
                    f"a request to {self._host} cannot have the header 'Host: {value}': put that name into the URL"
                )
        if ("transfer-encoding", "chunked") in headers:
            body = _unchunked(io.BytesIO(body))
        request = {
            "method": method,
            "url": self._origin + target,
            "headers": [header for header in headers if header[0] not in _OF_CONNECTION],
            "body": b64encode(body).decode(),
            "timeoutMs": self._timeout_ms,
        }
        try:
            answer = json.loads(services.request(json.dumps({"http": request})))
        except services.ServiceError as error:
            raise (TimeoutError if str(error).endswith("timed out") else _RequestFailed)(str(error)) from None
        reason = next((status.phrase for status in HTTPStatus if status == answer["status"]), "")
        kept = [f"{name}: {value}" for name, value in answer["headers"] if name not in ("connection", "transfer-encoding")]
        text = "\r\n".join([f"HTTP/1.1 {answer['status']} {reason}", *kept, "connection: close", "", ""])
        return io.BytesIO(text.encode("latin-1") + b64decode(answer["body"]))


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


def _adapt_client(client: Any) -> None:
    client.HTTPConnection.connect = lambda self: setattr(self, "sock", _Socket("http", self))
    client.HTTPSConnection = _connection(client.HTTPConnection, "https", 443)
    client._create_https_context = lambda _version: None


def _adapt_pools(pools: Any) -> None:
    pools.HTTPConnectionPool.ConnectionCls = _connection(pools.HTTPConnection, "http", 80)
    pools.HTTPSConnectionPool.ConnectionCls = _connection(pools.HTTPConnection, "https", 443)


_ADAPTERS: dict[str, Callable[[Any], None]] = {"http.client": _adapt_client, "urllib3.connectionpool": _adapt_pools}


class _Adapting(Loader):
    def __init__(self, loader: Any) -> None:
        self._loader = loader

    def exec_module(self, module: ModuleType) -> None:
        self._loader.exec_module(module)
        _ADAPTERS[module.__name__](module)


class Adapter(MetaPathFinder):
    """Adapts these modules when they are imported. Most applications never import them."""

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None) -> ModuleSpec | None:
        """Finds a module by the other finders."""
        others = [finder for finder in sys.meta_path if finder is not self] if name in _ADAPTERS else []
        spec = next(filter(None, (finder.find_spec(name, path, target) for finder in others)), None)
        if spec is not None:
            spec.loader = _Adapting(spec.loader)
        return spec
