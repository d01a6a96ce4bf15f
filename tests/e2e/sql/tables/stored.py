"""A client of the catalog and of stored tables."""

import json
import urllib.error
import urllib.request
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from http.client import HTTPResponse
from typing import Any

from services import WAIT_S_MAX

FRESH = "FRESHNESS = INTERVAL '0.2' SECOND"
ADMIN = "mrt_" + "5a" * 32
HOSTED = ["-Dsecurity.authentication.enabled=true", f"-Dsecurity.authentication.admin-token={ADMIN}"]


class RefusalError(Exception):
    """Its text begins with the status."""


@dataclass
class Tenant:
    address: str
    token: str = ""

    def open(self, path: str, body: Any = None, method: str | None = None) -> HTTPResponse:
        headers = {"Authorization": f"Bearer {self.token}"} if self.token else {}
        if isinstance(body, dict):
            headers["Content-Type"] = "application/json"
            body = json.dumps(body).encode()
        request = urllib.request.Request(f"http://{self.address}/v1/{path}", body, headers, method=method)
        try:
            response: HTTPResponse = urllib.request.urlopen(request, timeout=WAIT_S_MAX)
        except urllib.error.HTTPError as error:
            raise RefusalError(f"{error.code} {json.load(error)['errors'][0]}") from None
        return response

    def call(self, path: str, body: Any = None, method: str | None = None) -> Any:
        with self.open(path, body, method) as response:
            return json.loads(response.read() or "{}", parse_float=str)

    def add_tenant(self, name: str) -> "Tenant":
        self.call("tenants", {"name": name})
        return Tenant(self.address, self.call(f"tokens?tenant={name}", {"role": "developer"})["token"])

    def run(self, statement: str, **fields: Any) -> Any:
        return self.call("sql/run", {"declarations": "USE CATALOG millrace;", "statement": statement, **fields})

    def query(self, statement: str) -> Any:
        return self.call("sql/query", {"statement": statement})["rows"]

    def post(self, stream: str, records: Iterable[Any]) -> None:
        self.call(f"streams/{stream}", "\n".join(map(json.dumps, records)).encode())

    def rows(self, path: str) -> list[Any]:
        with self.open(f"tables/{path}") as response:
            return sorted((json.loads(line, parse_float=str) for line in response.read().splitlines()), key=str)

    def table(self, name: str) -> Any:
        return next(table for table in self.call("tables")["tables"] if table["name"] == name)

    def follow(self, name: str) -> Iterator[list[Any]]:
        """Yields the whole table at each checkpoint."""
        rows: Counter[str] = Counter()
        with self.open(f"tables/{name}?follow=true") as response:
            for line in (json.loads(line) for line in response if line.endswith(b"\n")):
                for side, sign in [("before", -1), ("after", 1)]:
                    if side in line:
                        rows[json.dumps(line[side])] += sign
                        assert rows[json.dumps(line[side])] >= 0, f"{line} removes a row that was never sent"
                if "checkpoint" in line:
                    yield sorted(map(json.loads, rows.elements()), key=str)
