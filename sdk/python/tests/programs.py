"""Small programs as Python's users write them. Each runs in Millrace, and in a plain loop (``test_programs.py``).

A program gets an event, and a ``dict`` that lasts for the event's user. It may change both, and yields any values.
"""

import bisect
import copy
import csv
import hashlib
import heapq
import io
import itertools
import json
import math
import re
import statistics
import textwrap
import unicodedata
import zlib
from base64 import urlsafe_b64encode
from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from decimal import ROUND_HALF_EVEN, Decimal
from enum import Enum, auto
from fractions import Fraction
from ipaddress import ip_address, ip_network
from typing import NamedTuple
from urllib.parse import parse_qs, urlsplit
from uuid import NAMESPACE_URL, uuid5
from zoneinfo import ZoneInfo

import samples

from millrace import ListState, MapState, files, windows

PROGRAMS = []


def program(function):
    PROGRAMS.append(function)
    return function


class Phase(Enum):
    NEW = auto()
    ACTIVE = auto()
    FAILED = auto()


class Extremes(NamedTuple):
    low: float = math.inf
    high: float = -math.inf


@dataclass
class Session:
    began: datetime
    paths: list[str] = field(default_factory=list)


@dataclass(frozen=True, order=True)
class Offer:
    price: Decimal
    path: str


class Mean:
    def __init__(self):
        self.count, self.mean = 0, 0.0

    def add(self, number):
        self.count += 1
        self.mean += (number - self.mean) / self.count


def at(event):
    return datetime.fromtimestamp(event["at"], UTC)


@program
def statuses(event, state):
    state[event["status"]] = state.get(event["status"], 0) + 1
    yield state


@program
def commonest_words(event, state):
    state.setdefault("words", Counter()).update(re.findall(r"\w+", event["text"].casefold()))
    yield state["words"].most_common(2)


@program
def paths_by_status(event, state):
    paths = state.setdefault("paths", defaultdict(set))
    paths[event["status"]].add(event["path"])
    yield paths


@program
def first_visits(event, state):
    if (visit := (event["path"], event["status"])) not in state.setdefault("seen", set()):
        state["seen"].add(visit)
        yield visit


@program
def moving_median(event, state):
    state.setdefault("last", deque(maxlen=3)).append(event["seconds"])
    yield statistics.median(state["last"])


@program
def balance(event, state):
    state["sum"] = state.get("sum", Decimal(0)) + Decimal(event["price"])
    yield (state["sum"] * Decimal("1.19")).quantize(Decimal("0.01"), ROUND_HALF_EVEN)


@program
def local_days(event, state):
    day = at(event).astimezone(ZoneInfo("America/Sao_Paulo")).date()
    state[day] = state.get(day, 0) + 1
    yield day, state[day]


@program
def across_summer_time(event, state):
    now = at(event).astimezone(ZoneInfo("Europe/Berlin"))
    yield (state.setdefault("first", now) + timedelta(days=100)).isoformat(), f"{now:%a %d %b %H:%M %Z}"


@program
def gaps(event, state):
    yield at(event) - state.get("last", at(event))
    state["last"] = at(event)


@program
def sessions(event, state):
    session = state.setdefault("open", Session(at(event)))
    if at(event) - session.began > timedelta(days=30):
        yield session
        session = state["open"] = replace(session, began=at(event), paths=[])
    session.paths.append(event["path"])


@program
def phases(event, state):
    match state.get("phase", Phase.NEW), event["status"]:
        case _, 500:
            state["phase"] = Phase.FAILED
        case Phase.NEW | Phase.FAILED, 200:
            state["phase"] = Phase.ACTIVE
    yield state.get("phase") is Phase.ACTIVE


@program
def extremes(event, state):
    known = state.setdefault("known", Extremes())
    yield known
    if event["status"] == 200:
        state["known"] = known._replace(low=min(known.low, event["seconds"]), high=max(known.high, event["seconds"]))


@program
def cheapest(event, state):
    heap = state.setdefault("heap", [])
    heapq.heappush(heap, Offer(Decimal(event["price"]), event["path"]))
    del heap[4:]
    yield heap[0]


@program
def ranks(event, state):
    known = state.setdefault("sorted", [])
    bisect.insort(known, (event["seconds"], event["path"]))
    yield known.index((event["seconds"], event["path"]))


@program
def recently_used(event, state):
    cache = state.setdefault("cache", OrderedDict())
    cache[event["path"]] = event["status"]
    cache.move_to_end(event["path"])
    if len(cache) > 2:
        yield cache.popitem(last=False)


@program
def running_mean(event, state):
    state.setdefault("mean", Mean()).add(event["seconds"])
    yield state["mean"].mean


@program
def hash_chain(event, state):
    state["hash"] = hashlib.sha256(state.get("hash", b"") + event["text"].encode()).digest()
    yield urlsafe_b64encode(state["hash"])


@program
def bloom_filter(event, state):
    state["bits"] = state.get("bits", 0) | 1 << zlib.crc32(event["path"].encode()) % 512
    yield state["bits"].bit_count(), state["bits"]


@program
def registers(event, state):
    counts = state.setdefault("registers", bytearray(4))
    counts[event["card"] % 4] += 1
    yield counts


@program
def cards(event, state):
    state.setdefault("cards", set()).add(event["card"])
    yield event["card"] + 1, len(state["cards"])


@program
def exact_share(event, state):
    state["share"] = state.get("share", Fraction(0)) + Fraction(event["status"], 7)
    yield str(state["share"])


@program
def missing_readings(event, state):
    yield math.isnan(state.get("last", 0.0))
    state["last"] = math.nan if event["status"] == 500 else event["seconds"]


@program
def identifiers(event, state):
    yield state.setdefault(uuid5(NAMESPACE_URL, event["path"]), len(state))


@program
def networks(event, state):
    address = ip_address(event["address"])
    yield address in ip_network("10.0.0.0/9"), state.setdefault("first", address) < address


@program
def queries(event, _state):
    yield parse_qs(urlsplit(event["path"]).query)


@program
def folded_text(event, _state):
    yield unicodedata.normalize("NFKD", event["text"]).encode("ascii", "ignore"), textwrap.shorten(event["text"], 12)


@program
def rows_of_csv(event, _state):
    csv.writer(text := io.StringIO()).writerow([event["text"], event["seconds"], None])
    yield text.getvalue(), json.dumps(event, sort_keys=True)


@program
def one_row_for_all(event, _state):
    row = {}
    for row["position"], row["word"] in enumerate(event["text"].split()):
        yield row


@program
def transitions(event, state):
    for pair in itertools.pairwise([state.get("last"), event["status"]]):
        state[pair] = state.get(pair, 0) + 1
    state["last"] = event["status"]
    yield max((count, str(pair)) for pair, count in state.items() if isinstance(pair, tuple))


@program
def baskets(event, state):
    basket = frozenset(event["text"].split())
    state[basket] = state.get(basket, 0) + 1
    yield state[basket]


@program
def changed_event(event, state):
    event["previous"] = state.pop("path", None)
    state["path"] = event.pop("path")
    yield event


@program
def order_book(event, state):
    by_path, queue = state.setdefault("by path", {}), state.setdefault("queue", deque())
    if event["path"] not in by_path:
        queue.append(by_path.setdefault(event["path"], Mean()))
    by_path[event["path"]].add(event["seconds"])
    yield queue[0].count


def results(event, states):
    """Runs all programs on an event."""
    for function in PROGRAMS:
        for result in function(copy.deepcopy(event), states.setdefault(function.__name__, {})):
            yield result, function.__name__


def processed(event, context):
    context.state = context.state or {}
    for result, name in results(event, context.state):
        yield name, event["number"], result


def row(result):
    name, number, value = result
    return f"{name} {number} {samples.shown(value)}"


BY_KEY, ALL = MapState("by key"), ListState("all")


def keep(sample, context):
    """Keeps a sample in each kind of state, and emits them all when the input ends."""
    seed, key, value = sample
    context.state = (context.state or []) + [sample]
    context[BY_KEY].setdefault(key, []).append((seed, value))
    context[ALL].append(sample)
    context.set_timer(0)


def kept(context, _clock):
    yield from (("state", *sample) for sample in context.state)
    yield from (("map", seed, key, value) for key, entries in context[BY_KEY].items() for seed, value in entries)
    yield from (("list", *sample) for sample in context[ALL])


def gather(state, sample):
    return (*(state or ()), (sample[0], sample[2]))


def describe(env, _args):
    events = env.read(files.json("events"), name="events", uid="events")
    emitted = events.key_by(lambda event: event["user"]).process(processed, uid="programs")
    emitted.map(row).write(files.write_lines("out"), name="programs", uid="rows")

    drawn = events.map(lambda event: (event["number"], *samples.of(event["number"])))
    stored = drawn.key_by(lambda sample: sample[0] % 5).process(keep, on_timer=kept, states=[BY_KEY, ALL], uid="stored")
    by_key = drawn.key_by(lambda sample: sample[1])
    folded = by_key.fold(gather, uid="fold").map(lambda pair: ("fold", pair[1][-1][0], pair[0], pair[1][-1][1]))
    ended = by_key.window(windows.end_of_input()).fold(gather, uid="window")
    ended = ended.flat_map(lambda window: [("window", seed, window[0], value) for seed, value in window[1]])
    shown = stored.union(folded, ended).map(lambda found: row((found[0], found[1], found[2:])))
    shown.write(files.write_lines("out"), name="samples", uid="samples")
