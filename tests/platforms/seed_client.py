"""A client of the REST API that tells a refusal from an unknown outcome, which `suite.Api` does not."""

import contextlib
import http.client
import itertools
import json
import time
from dataclasses import dataclass
from typing import Any

from machines import REST_PORT, Cluster
from seed_journal import Journal
from suite import PASSING, PATIENCE_S

REQUEST_TIMEOUT_S = 10
RETRY_PAUSE_S = 0.5
SHOWN_CHARACTERS_MAX = 600

# These stand in for the status of a request that got no response.
NOT_SENT, NO_RESPONSE = -1, 0


@dataclass(frozen=True)
class Response:
    status: int
    text: str

    def json(self) -> Any:
        return json.loads(self.text)

    def is_unknown(self) -> bool:
        """Returns whether the request may or may not have had its effect."""
        return self.status == NO_RESPONSE or self.status >= http.HTTPStatus.INTERNAL_SERVER_ERROR

    def is_temporary(self) -> bool:
        return self.is_unknown() or self.status in (NOT_SENT, http.HTTPStatus.TOO_MANY_REQUESTS)

    def __str__(self) -> str:
        status = {NOT_SENT: "not sent:", NO_RESPONSE: "no response:"}.get(self.status, self.status)
        return f"{status} {self.text[:SHOWN_CHARACTERS_MAX]}"


class Client:
    """Asks one JobManager until a request fails, and then the next. Each thread needs its own client."""

    def __init__(self, cluster: Cluster, journal: Journal) -> None:
        self.token, self.journal = cluster.admin.token, journal
        self.members = itertools.cycle(cluster.members)
        self.member = next(self.members)

    def ask(
        self,
        method: str,
        path: str,
        body: str | None = None,
        headers: dict[str, str] | None = None,
        timeout_s: float = REQUEST_TIMEOUT_S,
    ) -> Response:
        """Sends a request once."""
        headers = {"Authorization": f"Bearer {self.token}"} | (headers or {})
        status_of_failure = NOT_SENT
        try:
            with contextlib.closing(http.client.HTTPConnection(self.member.host, REST_PORT, timeout=timeout_s)) as connection:
                connection.connect()
                status_of_failure = NO_RESPONSE
                connection.request(method, path, body, headers)
                received = connection.getresponse()
                response = Response(received.status, received.read().decode())
        except PASSING as error:
            response = Response(status_of_failure, repr(error))

        if response.is_temporary():
            self.journal.note("request", f"{method} {path} at {self.member.name}: {response}")
            self.member = next(self.members)
        return response

    def insist(self, method: str, path: str, body: str | None = None, headers: dict[str, str] | None = None) -> Response:
        """Repeats a request until it has succeeded. Any response that the manual does not tell us to retry is an error."""
        deadline = time.monotonic() + PATIENCE_S
        response = self.ask(method, path, body, headers)
        while response.is_temporary() and time.monotonic() < deadline:
            time.sleep(RETRY_PAUSE_S)
            response = self.ask(method, path, body, headers)

        assert response.status in (http.HTTPStatus.OK, http.HTTPStatus.ACCEPTED), f"{method} {path}: {response}"
        return response

    def records(self, stream: str) -> list[dict[str, Any]]:
        return [json.loads(line) for line in self.insist("GET", f"/streams/{stream}").text.splitlines()]
