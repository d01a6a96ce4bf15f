"""Uses what the runtime adds to CPython. Each record names a function, whose result or error is the row."""

import importlib.resources
import os
import random
import socket
import urllib.error
import urllib.request
import uuid
from datetime import UTC, datetime
from pathlib import Path

from millrace import files

OWN = random.Random()
SEEDED = random.Random(7)
RESTORED = random.Random()
RESTORED.setstate(random.Random(7).getstate())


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


def write_file(_url):
    Path("new").write_text("")


def draw(_url):
    return f"{random.random()} {OWN.random()} {uuid.uuid4()} {SEEDED.random()} {RESTORED.random()}"


def post(url):
    request = urllib.request.Request(f"{url}/echo?a=1", b"\xff" * 100_000, {"X-Name": "ann"})
    with urllib.request.urlopen(request, timeout=20) as response:
        return response.status, response.headers["X-Seen"], response.read() == request.data


def get_missing(url):
    try:
        urllib.request.urlopen(f"{url}/moved")
    except urllib.error.HTTPError as error:
        return error.code, error.reason, error.read()


def get_forbidden(_url):
    urllib.request.urlopen("https://forbidden.invalid/")


def connect(url):
    socket.create_connection(("127.0.0.1", int(url.rpartition(":")[2])))


def describe(env, args):
    url = args.get("url")

    def call(name):
        try:
            return f"{name}: {globals()[name](url)}"
        except OSError as error:
            return f"{name}: {type(error).__name__}: {error}"

    env.read(files.lines("in"), name="names").broadcast().map(call).write(files.write_lines("out"), name="rows")
