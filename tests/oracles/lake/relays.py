"""Relays in front of the test's catalog and S3 server, which add the rules of stricter services."""

import base64
import hashlib
import http.client
import json
import re
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from iceberg import set_properties
from servers import server

Answer = tuple[int, dict[str, str], bytes]


class Request(BaseHTTPRequestHandler):
    rule: Callable[[], Answer]
    body: bytes

    def forward(self, service: str) -> Answer:
        connection = http.client.HTTPConnection(server[service].removeprefix("http://"))
        connection.request(self.command, self.path, self.body, dict(self.headers))
        response = connection.getresponse()
        headers = {name: value for name, value in response.getheaders() if name != "Transfer-Encoding"}
        return response.status, headers, response.read()

    def answer(self) -> None:
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, headers, body = self.rule()
        self.send_response_only(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_HEAD = do_POST = do_PUT = do_DELETE = answer


def refusal(status: int, message: str) -> Answer:
    return status, {}, json.dumps({"error": {"message": message}}).encode()


def glue(request: Request) -> Answer:
    is_creation = request.command == "POST" and request.path.endswith("/tables")
    if is_creation and not json.loads(request.body).get("location", "").startswith("s3://"):
        return refusal(400, "a new table needs a location")
    return request.forward("catalog")


def table_bucket(request: Request) -> Answer:
    if "list-type=" in request.path or request.command == "DELETE":
        return 405, {}, b"<Error><Code>MethodNotAllowed</Code></Error>"
    return request.forward("endpoint")


def locked_bucket(request: Request) -> Answer:
    checksum = base64.b64encode(hashlib.md5(request.body).digest()).decode()
    if request.command == "PUT" and request.headers["Content-MD5"] != checksum:
        return 400, {}, b"<Error><Code>InvalidRequest</Code></Error>"
    return request.forward("endpoint")


def irish_bucket(request: Request) -> Answer:
    if "/eu-west-1/" not in request.headers["Authorization"]:
        return 400, {"x-amz-bucket-region": "eu-west-1"}, b"<Error><Code>AuthorizationHeaderMalformed</Code></Error>"
    return request.forward("endpoint")


def with_table_config(request: Request, config: dict[str, str]) -> Answer:
    status, headers, body = request.forward("catalog")
    if status == 200 and "/tables/" in request.path:
        return status, {}, json.dumps(json.loads(body) | {"config": config}).encode()
    return status, headers, body


def irish_catalog(request: Request) -> Answer:
    return with_table_config(request, {"client.region": "eu-west-1"})


def table_tokens(request: Request) -> Answer:
    token = request.headers.get("Authorization", "").removeprefix("Bearer ")
    if request.command == "POST" and "/tables/" in request.path:
        if not token.startswith("table-"):
            return refusal(403, "a commit needs the token of its table")
        request.headers.replace_header("Authorization", f"Bearer {token.removeprefix('table-')}")
    return with_table_config(request, {"token": f"table-{token}"})


def initial_default(request: Request) -> Answer:
    """Gives the column `added` a default, which the test's catalog refuses to store in format version 2."""
    status, _, body = request.forward("catalog")
    return status, {}, body.replace(b'"name":"added"', b'"name":"added","initial-default":7')


busy_since: list[float] = []


def busy_once(request: Request) -> Answer:
    if b"add-snapshot" in request.body and not busy_since:
        busy_since.append(time.monotonic())
        return 429, {"Retry-After": "1"}, b""
    if busy_since and time.monotonic() < busy_since[0] + 1:
        return refusal(403, "the client has ignored Retry-After")
    return request.forward("catalog")


revoked = threading.Event()


def revoke() -> None:
    revoked.set()


def restricted(request: Request) -> Answer:
    if revoked.is_set() or (request.command == "POST" and request.path.endswith("/tables/forbidden")):
        return refusal(403, "not allowed")
    return request.forward("catalog")


denied_paths: list[str] = []


def deny(*parts: str) -> None:
    denied_paths.extend(parts)


def restricted_bucket(request: Request) -> Answer:
    if any(part in request.path for part in denied_paths):
        return 403, {}, b"" if request.command == "HEAD" else b"<Error><Code>AccessDenied</Code></Error>"
    return request.forward("endpoint")


@dataclass
class Fault:
    """The answer to the next `count` requests whose method and path match the pattern `requests`."""

    requests: str
    count: int
    status: int
    body: str
    # The table to which another writer commits before each answer.
    changes_table: str | None = None
    answered: int = 0


faults: list[Fault] = []


def inject(fields: dict[str, Any]) -> None:
    faults.append(Fault(**fields))


def repair() -> int:
    """Ends the last fault, and returns the number of requests that it has answered."""
    return faults.pop().answered


def faulty_answer(request: Request) -> Answer | None:
    for fault in faults:
        if fault.answered < fault.count and re.search(fault.requests, f"{request.command} {request.path}"):
            fault.answered += 1
            if fault.changes_table:
                set_properties(fault.changes_table, {"conflict": str(fault.answered)})
            body = b"" if request.command == "HEAD" else fault.body.encode()
            return fault.status, {"Content-Length": str(len(fault.body))}, body
    return None


def faulty_catalog(request: Request) -> Answer:
    if answer := faulty_answer(request):
        return answer
    status, headers, body = request.forward("catalog")
    return (404, {}, b"") if status == 404 else (status, headers, body)


def faulty_bucket(request: Request) -> Answer:
    return faulty_answer(request) or request.forward("endpoint")


def start(rule: str) -> str:
    """Returns the URL of a new relay that answers with the named function."""
    relay = ThreadingHTTPServer(("127.0.0.1", 0), type(rule, (Request,), {"rule": globals()[rule]}))
    threading.Thread(target=relay.serve_forever, daemon=True).start()
    return f"http://127.0.0.1:{relay.server_port}"
