"""Sends requests to the services (``sdk/services``) while a function runs."""

from collections.abc import Callable


class ServiceError(RuntimeError):
    """The services have refused a request."""


def _unconnected(_request: str) -> str:
    raise ServiceError("states can be used only while their function runs")


request: Callable[[str], str] = _unconnected
"""Answers a request; both are JSON. The runtime or the test harness sets this."""

is_connector = False
"""Whether this instance has opened a connector. Only such an instance has sockets."""
