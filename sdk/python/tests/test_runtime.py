"""Compares what the runtime adds to CPython with CPython on this machine."""

import random
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread

import runtime_checks
from app import tests

from millrace.testing import run


class Handler(BaseHTTPRequestHandler):
    def answer(self, status, headers, body):
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.answer(*((302, {"Location": "/gone"}, b"") if self.path == "/moved" else (404, {}, b"no")))

    def do_POST(self):
        self.answer(
            201, {"X-Seen": f"{self.path} {self.headers['X-Name']}"}, self.rfile.read(int(self.headers["Content-Length"]))
        )


def test_the_component_has_files_requests_and_its_own_random_numbers():
    names = ["read_files", "post", "get_missing", "format_times", "check_state"]
    names += ["write_file", "get_forbidden", "get_other_host", "connect", "draw", "compare_codecs"]
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{server.server_port}"
        expected = {name: str(getattr(runtime_checks, name)(url)) for name in names[:5]}
        args = ["--case", "runtime_checks", "--url", url]
        rows = run(tests, args=args, inputs={"names": {"text": names}}, parallelism=2, built=True, origins=[url], sinks=["rows"])[
            "rows"
        ]
        server.shutdown()
    found = {name: [row.removeprefix(f"{name}: ") for row in rows if row.startswith(f"{name}: ")] for name in names}
    assert {name: found[name][0] for name in expected} == expected
    assert "Read-only file system" in found["write_file"][0]
    assert "may not send requests to https://forbidden.invalid" in found["get_forbidden"][0]
    assert "cannot have the header 'Host: other.invalid'" in found["get_other_host"][0]
    assert "only connectors have sockets" in found["connect"][0]
    assert found["compare_codecs"][0] == "bytes"
    first, second = (row.split() for row in found["draw"])
    assert [one == other for one, other in zip(first, second, strict=True)] == [False, False, False, True, True, False]
    assert float(first[3]) == float(first[4]) == random.Random(7).random()
