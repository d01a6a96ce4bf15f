"""Gives the runtime varied work for each number, and reports every `--every` records. It keeps a bounded amount of data."""

import base64
import hashlib
import hmac
import itertools
import json
import logging
import re
import tempfile
import traceback
import uuid
import zlib
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

from millrace import Args, Environment, MapState, application, native, streams

KEYS = 1_000
ALPHABETS = ["plain ", "grüße ", "東京 ", "😀 "]
RECENT = MapState[int, str]("recent")

# The reports have this count. It would start again in a new instance, which could hide a leak.
SEEN = itertools.count(1)


def fail(text: str, number: int) -> object:
    try:
        return json.loads(text)
    except ValueError as error:
        return traceback.format_exception_only(error) if number % 10 == 0 else repr(error)


def make_cycle(text: str, _number: int) -> object:
    cycle: dict[str, Any] = {"text": text}
    cycle["children"] = [{"parent": cycle}]
    return cycle


def use_files(text: str, number: int) -> object:
    if number % 10 != 0:
        return base64.b64encode(text.encode())

    with tempfile.TemporaryFile() as file:
        return file.write(Path(__file__).read_bytes())


# Their count is prime, so each meets every alphabet and length.
WORK: list[Callable[[str, int], object]] = [
    lambda text, _: print(text),
    lambda text, number: logging.getLogger(__name__).warning("%s: %d", text, number),
    lambda text, number: json.loads(json.dumps({f"field {number}": [text, number / 7]})),
    lambda text, _: re.sub(r"\s", "-", text).upper().split("-", 5),
    lambda text, _: hmac.digest(uuid.uuid4().bytes, hashlib.sha1(text.encode()).digest(), "sha256"),
    lambda text, _: zlib.crc32(text.encode("utf-16")),
    lambda text, _: hashlib.pbkdf2_hmac("sha256", text.encode(), b"salt", 2),
    lambda _, number: (datetime.fromtimestamp(number * 60, ZoneInfo("Europe/Berlin")).isoformat(), Decimal(number) ** 3),
    fail,
    make_cycle,
    use_files,
]


def work(record: str) -> dict[str, Any]:
    number = int(record)
    text = ALPHABETS[number % len(ALPHABETS)] * (1 + number * 7 % 251)
    WORK[number % len(WORK)](text, number)
    return {"number": number, "seen": next(SEEN), "text": text[:24]}


@application
def soak(env: Environment, args: Args) -> None:
    every = int(args.get("every"))

    def remember(record: dict[str, Any], context: Any) -> Iterator[int]:
        number, text = record["number"], record["text"]
        count = context.state["count"] if context.state else 0
        context.state = {"count": count + 1, "text": text, "at": datetime.fromtimestamp(number, UTC)}
        if number % 7 == 0:
            context[RECENT][number % 3] = text
        if number % 101 == 0:
            context.state = None
        if (number + 1) % every == 0:
            yield record["seen"]

    (
        env.read(native("datagen"), uid="numbers")
        .map(work)
        .key_by(lambda record: record["number"] % KEYS)
        .process(remember, states=[RECENT], uid="remember")
        .write(streams.json(args.get("progress")), uid="progress")
    )
