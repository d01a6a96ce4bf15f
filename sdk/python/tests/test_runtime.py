"""Compares what the runtime adds to CPython with CPython on this machine."""

import gzip
import random
import time
from contextlib import chdir
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest
import runtime_checks
from app import tests

from millrace.testing import run

SILENCE_SECONDS = 30

AS_IN_CPYTHON = [
    "check_state",
    "derive_keys",
    "format_times",
    "get_missing",
    "get_truncated",
    "overlap_blocking_calls",
    "keep_workers_apart",
    "name_hashes",
    "pack_files",
    "post",
    "read_files",
    "read_process_time",
    "use_asyncio",
    "use_local_time",
    "use_temporary_files",
    "use_thread_pool",
]

ERRORS = {
    "change_mode": "chmod has no effect",
    "connect": "only connectors have sockets",
    "get_forbidden": "may not send requests to https://forbidden.invalid",
    "get_other_host": "cannot have the header 'Host: other.invalid'",
    "set_locale": "the locale 'de_DE.UTF-8' has no effect",
    "start_processes": "does not support multiprocessing",
    "start_thread": "has no threads. Call the function directly",
    "use_local_time_in_sqlite": "'localtime' and 'utc' give NULL",
    "use_unknown_zone": "TZ is 'Europe/Berlim', which is not a time zone",
    "wait_for_loop": "the event loop cannot run the coroutine while this call waits",
    "wait_for_producer": "would wait forever for another thread",
    "wait_forever": "the event loop would wait forever",
    "write_file": "Read-only file system",
}


class Handler(BaseHTTPRequestHandler):
    def answer(self, status, headers, body):
        self.send_response(status)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        if self.path == "/moved":
            self.answer(302, {"Location": "/gone"}, b"")
        elif self.path == "/compressed":
            self.answer(200, {"Content-Encoding": "gzip"}, gzip.compress(b"first\nsecond"))
        elif self.path == "/truncated":
            self.wfile.write(b"HTTP/1.1 202 Accepted\r\nContent-Length: 10\r\n\r\nabc")
        elif self.path == "/unanswered":
            self.close_connection = True
        elif self.path == "/silent":
            time.sleep(SILENCE_SECONDS)
        else:
            self.answer(404, {}, b"no")

    def do_POST(self):
        self.answer(
            201, {"X-Seen": f"{self.path} {self.headers['X-Name']}"}, self.rfile.read(int(self.headers["Content-Length"]))
        )


@pytest.fixture(scope="module")
def url():
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.fixture(scope="module")
def results(url):
    """Runs all checks in two instances of the component, and returns both results of each."""
    names = [
        *AS_IN_CPYTHON,
        *ERRORS,
        "compare_codecs",
        "draw",
        "find_home",
        "log_at_two_levels",
        "log_without_a_handler",
        "take_tokens_early",
        "use_implicit_loop",
    ]
    options = {"args": ["--case", "runtime_checks", "--url", url], "inputs": {"names": {"text": names}}, "origins": [url]}
    with chdir(Path(__file__).parent):
        rows = run(tests, parallelism=2, built=True, sinks=["rows"], **options)["rows"]
    return {name: [row.removeprefix(f"{name}: ") for row in rows if row.startswith(f"{name}: ")] for name in names}


@pytest.mark.parametrize("name", AS_IN_CPYTHON)
def test_the_result_is_the_same_as_in_cpython(results, url, name):
    assert results[name][0] == str(runtime_checks.check_named(name)(url))


@pytest.mark.parametrize("name", ERRORS)
def test_what_is_unsupported_is_explained(results, name):
    assert ERRORS[name] in results[name][0]


def test_get_event_loop_creates_a_loop(results):
    assert results["use_implicit_loop"][0] == "2"


def test_the_home_directory_is_writable(results):
    assert results["find_home"][0] == "/tmp b'/tmp/.cache' ~ann/notes"


def test_only_warnings_are_logged_to_stderr(results):
    assert results["log_at_two_levels"][0] == "['stdout', 'stderr']"
    assert "charged" in results["log_without_a_handler"][0]


def test_only_the_applications_own_early_tokens_cause_a_warning_and_only_one(results):
    assert results["take_tokens_early"][0] == "[0, 1] runtime_checks.py"


def test_the_native_codec_is_in_use(results):
    assert results["compare_codecs"][0] == "bytes"


def test_each_instance_has_its_own_random_numbers_unless_they_are_seeded(results):
    first, second = (row.split() for row in results["draw"])
    assert [one == other for one, other in zip(first, second, strict=True)] == [False, False, False, True, True, False]
    assert float(first[3]) == float(first[4]) == random.Random(7).random()
