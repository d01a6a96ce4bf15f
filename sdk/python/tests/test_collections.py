"""Cached maps and lists behave like a dict and a list for each key, whatever is loaded, written or evicted."""

import copy
import json
import os
import random
import re
from collections import Counter, defaultdict
from datetime import timedelta

import pytest
from test_mistakes import rows
from test_programs import SEED

from millrace import BroadcastState, ListState, MapState, OperatorListState, application, files, services
from millrace.application import Application
from millrace.testing import steps

MAP, LIST, RULES, OWN = MapState("map"), ListState("list"), BroadcastState("rules"), OperatorListState("own")

KEYS = ["a", "a b", 'a"', "\n", "é", "\ufdd0", "\uffff", "😀", "1", 1, 10, -2, 2**70, 1.5, None, ("a", 1), (1.5, ("b",))]
VALUES = [0, 2**70, 1.5, None, True, "", 'é"\\', "long" * 100, (1, 2), {"n": 0}, {"n": 0, "more": {1, 2}}]

RECORDS = 3_000 if os.environ.get("MILLRACE_ACCEPTANCE") else 300

# The bytes of the cache. None turns it off, as the bridge does while it searches for a bad record.
LIMITS = {"default": [], "none": [None], "tiny": [2_000], "small": [20_000], "changing": [None, 3_000, 100_000, 100_000, 100_000]}


class ModelMap(dict):
    def __iter__(self):
        return iter(sorted(self.keys(), key=lambda key: json.dumps(key, ensure_ascii=False, separators=(",", ":")).encode()))

    def items(self):
        return [(key, self[key]) for key in self]


class ModelList(list):
    def append(self, value):
        super().append(copy.deepcopy(value))

    def replace(self, values):
        self[:] = values


def change(entries, elements, seed):
    """Does some random operations, and returns what they have seen."""
    rng, seen = random.Random(seed), []
    for _ in range(rng.randrange(4)):
        key, value = rng.choice(KEYS), copy.deepcopy(rng.choice(VALUES))
        match rng.randrange(40):
            case 0:
                entries.clear()
            case 1:
                elements.clear()
            case 2:
                elements.replace([*elements][-3:])
            case 3:
                entries.update((f"many-{number}", number) for number in range(rng.choice([30, 30, 300])))
            case 4:
                elements.extend(range(rng.choice([30, 30, 300])))
            case 5 | 6:
                seen.append([[*entries.items()], [*elements]])
            case 7 | 8:
                for found in entries.values():
                    if type(found) is dict:
                        found["n"] += 10
            case 9 | 10 | 11 | 12:
                seen.append([len(entries), len(elements)])
            case 13 | 14:
                seen.append([bool(entries), bool(elements), key in entries])
            case 15 | 16 | 17 | 18:
                seen.append(entries.pop(key, "absent"))
            case 19 | 20 | 21 | 22 | 23:
                elements.append(value)
            case 24 | 25 | 26 | 27 | 28 | 29:
                found = entries.setdefault(key, {"n": 0})
                if type(found) is dict:
                    found["n"] += 1
                seen.append(found)
            case _:
                entries[key] = value
    return repr(seen)


def limit_cache(monkeypatch, limits):
    """Gives each call one of these limits."""
    call, rng = Application.call, random.Random(SEED)

    def limited(self, function, text):
        limit = rng.choice(limits)
        field = "" if limit is None else f',"collectionBytes":{limit}'
        return call(self, function, re.sub(r',"collectionBytes":\d+', field, text))

    if limits:
        monkeypatch.setattr(Application, "call", limited)


@pytest.mark.parametrize(
    ("limits", "options"),
    [
        ("default", {}),
        ("default", {"batch": 7, "parallelism": 2, "discard_instances": SEED}),
        ("tiny", {"batch": 50}),
        ("small", {"batch": 50, "discard_instances": SEED}),
        ("changing", {"batch": 5}),
    ],
)
def test_maps_and_lists_match_a_model(monkeypatch, limits, options):
    rng = random.Random(SEED)
    records = [[rng.choice([0, 0, 1, rng.randrange(40)]), SEED * 10_000 + number] for number in range(RECORDS)]

    model = defaultdict(lambda: (ModelMap(), ModelList()))
    wanted = [f"{seed} {change(*model[key], seed)}" for key, seed in records]
    wanted += [f"{key} {entries.items()} {elements}" for key, (entries, elements) in model.items() if entries or elements]

    def process(record, context):
        yield f"{record[1]} {change(context[MAP], context[LIST], record[1])}"

    def on_end(context):
        yield f"{context.key} {[*context[MAP].items()]} {context[LIST]}"

    def build(stream):
        keyed = stream.map(lambda record: record, parallelism=1).key_by(lambda record: record[0])
        return keyed.process(process, on_end=on_end, states=[MAP, LIST])

    limit_cache(monkeypatch, LIMITS[limits])
    assert sorted(rows(build, records, files.write_lines("out"), **options)) == sorted(wanted), f"MILLRACE_SEED={SEED}"


@pytest.mark.parametrize("limits", ["default", "small"])
def test_the_stored_state_is_the_same_without_a_cache(monkeypatch, limits):
    def keyed(seed, context):
        yield f"{change(context[MAP], context[LIST], seed)} {context[RULES].get('a')} {len(context[RULES])}"

    def unkeyed(seed, context):
        yield f"{change(ModelMap(), context[OWN], seed)} {[*context[RULES]]}"

    def rule(seed, context):
        yield change(context[RULES], context[OWN], seed)

    @application
    def job(env, _args):
        seeds, rules = (env.read(files.json(name), name=name) for name in ("seeds", "rules"))
        with_keys = seeds.key_by(lambda seed: seed % 3).connect_broadcast(rules)
        with_keys.process(keyed, rule, states=[MAP, LIST, RULES, OWN], uid="a").write(files.write_lines("a"), name="a")
        seeds.connect_broadcast(rules).process(unkeyed, rule, states=[RULES, OWN], uid="b").write(
            files.write_lines("b"), name="b"
        )

    def history(limits):
        with monkeypatch.context() as patch:
            limit_cache(patch, limits)
            with steps(job, sinks=["a", "b"]) as running:
                found = []
                for step in range(8):
                    first = SEED * 10_000 + step * 15
                    found += [running.push(["rules", "seeds"][step % 2], {"json": [*range(first, first + 15)]}), running.state]
                return found

    assert history(LIMITS[limits]) == history(LIMITS["none"]), f"MILLRACE_SEED={SEED}"


def test_items_expire_as_they_do_without_a_cache(monkeypatch):
    ttl = timedelta(minutes=1)
    entries, elements = MapState("map", ttl), ListState("list", ttl)

    def process(seed, context):
        yield change(context[entries], context[elements], seed)

    @application
    def job(env, _args):
        # A test pushes records one by one. Those of a list then share a call.
        seeds = env.read(files.json("in"), name="in").flat_map(lambda seeds: seeds)
        seeds.key_by(lambda seed: seed % 3).process(process, states=[entries, elements]).write(files.write_lines("a"), name="a")

    def history(limits):
        with monkeypatch.context() as patch:
            limit_cache(patch, limits)
            with steps(job, sinks=["a"]) as running:
                found = []
                for step in range(12):
                    first = SEED * 10_000 + step * 30
                    running.clock(step * 25_000)
                    found.append(running.push("in", {"json": [[*range(first, first + 30)]]}))
                return found

    assert history(LIMITS["default"]) == history(LIMITS["small"]) == history(LIMITS["none"]), f"MILLRACE_SEED={SEED}"


def requests_of(monkeypatch, process, records):
    """Returns the rows of a function with a map, and the number of requests of each kind."""
    counts, call = Counter(), Application.call

    def counting_call(self, function, text):
        request = services.request
        with monkeypatch.context() as patch:
            patch.setattr(services, "request", lambda text: counts.update(json.loads(text).keys()) or request(text))
            return call(self, function, text)

    monkeypatch.setattr(Application, "call", counting_call)
    return rows(lambda numbers: numbers.key_by(abs).process(process, states=[MAP]), records), counts


def test_many_keys_share_their_requests(monkeypatch):
    def count(_number, context):
        context[MAP]["n"] = context[MAP].get("n", 0) + 1
        yield context[MAP]["n"]

    found, requests = requests_of(monkeypatch, count, [*range(500)] * 2)
    assert found == ["1"] * 500 + ["2"] * 500
    assert 0 < requests.total() < 100


def test_a_map_that_exceeds_the_cache_is_not_counted_again(monkeypatch):
    def grow(_number, context):
        size = len(context[MAP])
        context[MAP].update((size + number, 0) for number in range(300))
        yield len(context[MAP])

    limit_cache(monkeypatch, [50_000])
    found, requests = requests_of(monkeypatch, grow, [1] * 4)
    assert found == ["300", "600", "900", "1200"]
    assert requests["get"] > 0
    assert requests["count"] == requests["entries"] == 0


def test_a_value_is_no_longer_the_state_once_its_function_has_returned():
    earlier = []

    def process(_number, context):
        for value in earlier:
            value.append("late")
        earlier.append(context[MAP].setdefault("key", []))
        earlier[-1].append("in time")
        yield context[MAP]["key"]

    found = rows(lambda ones: ones.key_by().process(process, states=[MAP]), [1, 1])
    assert found == ['["in time"]', '["in time","in time"]']
