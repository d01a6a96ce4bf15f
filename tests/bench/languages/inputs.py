"""The records that each job reads, and the rows that it has to write."""

import json
import random
import sys
import tempfile
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cache
from pathlib import Path
from typing import Any

from common import PROGRAMS, Program, kept_for, run

USERS = 1_000
CUSTOMERS = 100_000
WINDOW_MS = 60_000
WINDOW_EVENTS = 12_000
SECTIONS = ["home", "books", "garden", "music", "sports", "toys"]
CITIES = {"DE": "Köln", "FR": "Lyon", "US": "Denver", "JP": "Osaka", "BR": "São Paulo"}

Record = dict[str, Any]


def events(count: int) -> Iterator[Record]:
    """Ordered events, and then a much later ping, at which the plain loops end their last window."""
    chance = random.Random(1)
    for number in [*range(count), count + WINDOW_EVENTS]:
        section = chance.choice(SECTIONS)
        yield {
            "id": number,
            "ts": 1_767_225_600_000 + number * WINDOW_MS // WINDOW_EVENTS,
            "user": f"user-{chance.randrange(USERS)}",
            "kind": chance.choice(["view", "view", "click", "buy", "ping"]) if number < count else "ping",
            "section": section,
            "cents": chance.randrange(50_000),
            "country": chance.choice([*CITIES]),
            "url": f"https://shop.example/{section}/{chance.randrange(5_000)}?visit={chance.getrandbits(48):x}",
            "agent": "Mozilla/5.0 (X11; Linux x86_64)",
        }


def order_item(chance: random.Random) -> Record:
    sku = f"{chance.choice(SECTIONS).upper()}-{chance.randrange(10_000):04}{chance.choice(['', '', '-S', '-XL'])}"
    item: Record = {"sku": "voucher" if chance.random() < 0.05 else sku, "cents": chance.randrange(20_000)}
    if chance.random() < 0.5:
        item["quantity"] = chance.randint(2, 5)
    if chance.random() < 0.1:
        item["note"] = 'Write "Happy birthday" on it'
    return item


def orders(count: int) -> Iterator[Record]:
    """Ordered orders, and then a much later cancelled one, at which the plain loops end their last window."""
    chance = random.Random(1)
    for number in [*range(count), count + WINDOW_EVENTS]:
        placed = datetime(2026, 1, 1, tzinfo=UTC) + timedelta(milliseconds=number * WINDOW_MS // WINDOW_EVENTS)
        customer = chance.randrange(CUSTOMERS)
        country = chance.choice([*CITIES])
        order: Record = {
            "id": f"order-{number:08}",
            "placed": placed.isoformat(timespec="milliseconds").replace("+00:00", "Z"),
            "status": "cancelled" if number >= count or chance.random() < 0.1 else "paid",
            "customer": {
                "id": f"c-{customer}",
                "email": f"Name.{customer}@Mail{customer % 10}.example",
                "address": {"city": CITIES[country], "country": country},
            },
            "tags": chance.sample(["app", "web", "express", "newsletter"], chance.randrange(3)),
            "items": [order_item(chance) for _ in range(chance.randint(1, 3))],
        }
        if chance.random() < 0.25:
            order["coupon"] = "SAVE10"
        yield order


JOBS = {"activity": events, "orders": orders}


def large_count(job: str, is_fast: bool) -> int:
    """Returns the size of a job's large input, for a fast or a slow program."""
    # The number of keys grows with the orders, so every program has to get the same ones.
    if job == "orders":
        return 12 * WINDOW_EVENTS
    return (20 if is_fast else 5) * WINDOW_EVENTS


def rows_in(files: Iterable[Path]) -> list[str]:
    lines = [line for file in files for line in file.read_text().splitlines()]
    return sorted(json.dumps(json.loads(line), sort_keys=True) for line in lines)


@dataclass(frozen=True)
class Input:
    file: Path
    count: int
    rows: list[str]

    def seconds(self, name: str, program: Program) -> float:
        """Runs a program on this input, and checks its rows."""
        with tempfile.TemporaryDirectory() as folder:
            seconds = program(self.file, Path(folder) / "rows")
            found = rows_in(file for file in Path(folder).rglob("[!._]*") if file.is_file())
        if found != self.rows:
            sys.exit(f"{name}: its {len(found)} rows are not the expected {len(self.rows)}")
        return seconds


@cache
def input_of(job: str, count: int) -> Input:
    """Returns an input, with the rows that the job's plain loop gives in CPython."""
    loop = PROGRAMS / job / "python/plain.py"
    folder = kept_for(f"{job}-input", [], json.dumps([*JOBS[job](100)]) + loop.read_text())
    file = folder / f"{count}.jsonl"
    rows = folder / f"{count}.rows"

    if not rows.exists():
        folder.mkdir(parents=True, exist_ok=True)
        with file.open("w", encoding="utf-8") as lines:
            for record in JOBS[job](count):
                print(json.dumps(record, separators=(",", ":"), ensure_ascii=False), file=lines)
        unfinished = rows.with_suffix(".unfinished")
        run(sys.executable, loop, file, unfinished)
        unfinished.rename(rows)
    return Input(file, count, rows_in([rows]))
