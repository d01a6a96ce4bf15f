"""Uses what the runtime adds to CPython. Each record names a function, whose result or error is the row."""

import http.client
import importlib.resources
import io
import os
import random
import secrets
import socket
import urllib.error
import urllib.request
import uuid
from contextlib import redirect_stderr
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

import codec_checks
import library_checks
import time_checks

from millrace import files
from millrace.checks import Check
from millrace.tags import MARKER
from millrace.values import EXACT

OWN = random.Random()
SEEDED = random.Random(7)
RESTORED = random.Random()
RESTORED.setstate(random.Random(7).getstate())

with redirect_stderr(io.StringIO()) as LOG_OF_LIBRARY:
    # This module takes a random key when it is imported.
    importlib.import_module("multiprocessing.process")
with redirect_stderr(io.StringIO()) as LOG_OF_TOKENS:
    TOKENS = [secrets.token_hex(), uuid.uuid4(), os.urandom(1)]


def read_files(_url):
    from tables import tools

    with open("tables/de.txt") as text:
        found = [text.read(), (Path(__file__).parent / "tables/bytes.bin").read_bytes(), tools.NAME]
    found.append(importlib.resources.files("tables").joinpath("de.txt").read_text())
    return [*found, sorted(name for name in os.listdir("tables") if name != "__pycache__"), os.path.exists("tables/none")]


def format_times(_url):
    formats = [f"%{flag}{code}" for flag in ("", "-", "_", "0", "^", "#", "5") for code in "aAbBdeHIjklmMpPSuy"]
    moments = [datetime(2024, 1, 2, 3, 4, tzinfo=UTC), datetime(1999, 12, 31, 23, 59, 58, tzinfo=UTC)]
    return [moment.strftime(f"{each} %%k %f") for each in [*formats, "%Q", "%Ey", "%c %x %X %r %Z %z"] for moment in moments]


@dataclass
class Total:
    cents: list[int]
    before: "Total | None" = None


class Counted:
    def __init__(self, count):
        self.count = count


def total_of(_state, _record) -> Total:
    raise NotImplementedError


def check_state(_url):
    """Annotations, pickles and bytecode differ between versions of Python."""
    renamed, cents = Counted(1), [1]
    renamed.__dict__ = {"number": 1}
    retyped = [
        {MARKER: ["dataclass", fields, f"{__name__}:Total", {}]} for fields in ({"cents": ["1"]}, {"cents": [], "before": 1})
    ]
    found = []
    for item in [EXACT.state(Total(cents, Total(cents))), EXACT.state(renamed), 1, *retyped]:
        with redirect_stderr(io.StringIO()) as log:
            Check(EXACT, None, total_of)(EXACT.write({"part": "state", "items": [item]}))
        found.append(log.getvalue())
    assert len(set(found)) == 5
    return found


def compare_codecs(_url):
    import millrace_native

    codec_checks.compare(millrace_native, range(20))
    return type(EXACT.record([1])).__name__


def get_other_host(url):
    urllib.request.urlopen(urllib.request.Request(url, headers={"Host": "other.invalid"}))


def write_file(_url):
    Path("new").write_text("")


def draw(_url):
    return f"{random.random()} {OWN.random()} {uuid.uuid4()} {SEEDED.random()} {RESTORED.random()} {secrets.token_hex()}"


def take_tokens_early(_url):
    warnings = [log.getvalue().count("takes a random value") for log in (LOG_OF_LIBRARY, LOG_OF_TOKENS)]
    return f"{warnings} {LOG_OF_TOKENS.getvalue().removeprefix('millrace warning: ').partition(',')[0]}"


def post(url):
    request = urllib.request.Request(f"{url}/echo?a=1", b"\xff" * 100_000, {"X-Name": "ann"})
    with urllib.request.urlopen(request, timeout=20) as response:
        return response.status, response.headers["X-Seen"], response.read() == request.data


def get_missing(url):
    try:
        urllib.request.urlopen(f"{url}/moved")
    except urllib.error.HTTPError as error:
        return error.code, error.reason, error.read()


def get_truncated(url):
    with urllib.request.urlopen(f"{url}/truncated") as response:
        try:
            return response.read()
        except http.client.IncompleteRead as error:
            return response.status, error.partial


def get_forbidden(_url):
    urllib.request.urlopen("https://forbidden.invalid/")


def connect(url):
    socket.create_connection(("127.0.0.1", int(url.rpartition(":")[2])))


def check_named(name):
    return {**vars(library_checks), **vars(time_checks), **globals()}[name]


def describe(env, args):
    url = args.get("url")

    def call(name):
        try:
            return f"{name}: {check_named(name)(url)}"
        except (OSError, RuntimeError, ValueError) as error:
            return f"{name}: {type(error).__name__}: {error}"

    env.read(files.lines("in"), name="names").broadcast().map(call).write(files.write_lines("out"), name="rows")
