"""Lets httpx and httpx2 send by ``wasi:http``. The clients of OpenAI and Anthropic are built on them.

httpx itself follows redirects and decompresses bodies. In a connector, it keeps its own transport, which uses sockets.
"""

import inspect
import sys
from collections.abc import Callable
from functools import partial
from typing import Any

import millrace_http

from millrace import services

_UNSUPPORTED = ("cert", "local_address", "proxy", "uds")
"""Options of a transport that the host cannot follow. It also verifies every certificate, whatever ``verify`` is."""

_TIMEOUT_MARGIN_SECONDS = 0.05
"""A request outlasts the ``asyncio`` timeout around it by this much, so that the caller gets that timeout's error."""


class _NoPool:
    """Stands in for a transport's pool of connections, whose modules take long to import."""

    def __init__(self, options: dict[str, Any], create: Callable[[], None]) -> None:
        self.options = options
        self.create = create
        """Replaces this object with the real pool."""

    def close(self, *_error: object) -> None:
        """There is nothing to open or close."""

    async def aclose(self, *_error: object) -> None:
        """There is nothing to open or close."""

    __enter__ = __exit__ = close
    __aenter__ = __aexit__ = aclose


def _defer_pool(transport_class: Any) -> None:
    original = transport_class.__init__
    signature = inspect.signature(original)

    def start(transport: Any, *args: object, **named: object) -> None:
        options = signature.bind(transport, *args, **named).arguments
        transport._pool = _NoPool(options, partial(original, transport, *args, **named))

    transport_class.__init__ = start


def _uses_sockets(transport: Any) -> bool:
    if services.is_connector and isinstance(transport._pool, _NoPool):
        transport._pool.create()
    return not isinstance(transport._pool, _NoPool)


def _send(httpx: Any, options: dict[str, Any], request: Any, body: bytes, seconds_left: float | None = None) -> Any:
    url = request.url
    if url.scheme not in ("http", "https"):
        raise httpx.UnsupportedProtocol(f"the URL '{url}' does not start with http:// or https://")
    for name in _UNSUPPORTED:
        if options.get(name):
            raise httpx.ConnectError(f"Millrace sends all requests itself, and does not support httpx's option `{name}`")

    timeout = request.extensions.get("timeout", {}).get("read")
    if seconds_left is not None and (timeout is None or seconds_left < timeout):
        timeout = seconds_left + _TIMEOUT_MARGIN_SECONDS

    address = f"{url.scheme}://{url.netloc.decode()}{url.raw_path.decode()}"
    headers = [(name.decode("latin-1").lower(), value.decode("latin-1")) for name, value in request.headers.raw]
    try:
        response = millrace_http.send(request.method, address, headers, body, timeout)
    except TimeoutError as error:
        raise httpx.ReadTimeout(str(error)) from None
    except millrace_http.NoResponse as error:
        raise httpx.RemoteProtocolError(str(error)) from None
    except millrace_http.RequestFailed as error:
        raise httpx.ConnectError(str(error)) from None

    if response.is_truncated:
        raise httpx.RemoteProtocolError("the server closed the connection before the end of the response's body")

    return httpx.Response(
        response.status,
        headers=[(name.encode("latin-1"), value.encode("latin-1")) for name, value in response.headers],
        stream=httpx.ByteStream(response.body),
        extensions={"http_version": b"HTTP/1.1", "reason_phrase": response.reason.encode()},
    )


def adapt(transports: Any) -> None:
    """Adapts the module ``_transports.default`` of either package."""
    httpx = sys.modules[transports.__name__.partition(".")[0]]
    handle_by_socket = transports.HTTPTransport.handle_request
    handle_async_by_socket = transports.AsyncHTTPTransport.handle_async_request

    def handle(transport: Any, request: Any) -> Any:
        if _uses_sockets(transport):
            return handle_by_socket(transport, request)
        return _send(httpx, transport._pool.options, request, b"".join(request.stream))

    async def handle_async(transport: Any, request: Any) -> Any:
        if _uses_sockets(transport):
            return await handle_async_by_socket(transport, request)

        # Applications that use only the synchronous client need not import these.
        import asyncio

        from millrace_asyncio import seconds_until_timeout

        body = b"".join([chunk async for chunk in request.stream])
        return await asyncio.to_thread(_send, httpx, transport._pool.options, request, body, seconds_until_timeout())

    _defer_pool(transports.HTTPTransport)
    _defer_pool(transports.AsyncHTTPTransport)
    transports.HTTPTransport.handle_request = handle
    transports.AsyncHTTPTransport.handle_async_request = handle_async
