"""The native codec, compiled for this machine's Python. ``test_runtime.py`` also tests it in the sandbox."""

import gc
import importlib.util
import json
import os
import subprocess
import sys
from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass
from pathlib import Path

import codec_checks
import pytest
from samples import Open, Pair, shown
from test_programs import SEED

from millrace.tags import MARKER
from millrace.values import Values

ROUNDS = 3_000 if "MILLRACE_ACCEPTANCE" in os.environ else 150


@pytest.fixture(scope="module")
def native(tmp_path_factory):
    library = tmp_path_factory.mktemp("native") / "millrace_native.so"
    source = Path(__file__).parents[1] / "native/src/lib.rs"
    flags = ["-Clink-args=-undefined dynamic_lookup"] if sys.platform == "darwin" else []
    subprocess.run(["rustc", "--edition=2024", "--crate-type=cdylib", *flags, "-o", library, source], check=True)
    return importlib.util.module_from_spec(importlib.util.spec_from_file_location("millrace_native", library))


@pytest.fixture
def fast(native):
    return Values(is_exact=True, native=native)


def test_random_classes_and_values_convert_as_in_the_general_codec(native):
    assert codec_checks.compare(native, range(SEED * ROUNDS, (SEED + 1) * ROUNDS)) > 0.5


@dataclass
class Doubled:
    number: int

    def __getattribute__(self, name):
        return 2 if name == "number" else super().__getattribute__(name)


def test_unusual_values_go_to_the_general_codec(fast):
    deep = []
    for _ in range(70):
        deep = [deep]

    for value in (deep, Doubled(1), list(range(500)), ["\ud83d"], [10**5_000], [float("nan")]):
        codec_checks.compare_value(fast, codec_checks.GENERAL, value, None)

    cycle = []
    cycle.append(cycle)
    copy = fast.copy(cycle)
    assert copy[0] is copy is not cycle


@pytest.mark.parametrize(
    "stored",
    [
        {MARKER: ["dataclass", {"inner": 1}, "samples:Open", {}]},
        {MARKER: ["dataclass", {"seen": [2], "inner": 1}, "samples:Open", {}, 7]},
        {MARKER: ["dataclass", {"inner": 1, "removed": 2}, "samples:Open", {}, 7]},
        {MARKER: ["dataclass", {}, "absent:Class", {}], "is": "no tag"},
        {MARKER: ["tuple", [1]], "is": "no tag"},
    ],
)
def test_older_forms_and_data_that_resembles_tags_are_read_alike(fast, stored):
    text = json.dumps(stored, ensure_ascii=False, separators=(",", ":"))
    assert shown(fast.read(text)) == shown(codec_checks.GENERAL.read(text))


def test_a_truncated_text_is_an_error(fast):
    text = fast.write(fast.record([Open((1.5, "a\0", None)), {"b": -1}]))
    for length in range(len(text)):
        with pytest.raises(json.JSONDecodeError):
            fast.read(text[:length])


@pytest.mark.parametrize("unusual", [None, "keys", "events"])
@pytest.mark.parametrize("count", [0, 1, 2_000])
def test_a_batch_is_read_in_parts(fast, count, unusual):
    given = {"steps": [], "keys": [{"events": []}], "events": [[number, "ü]"] for number in range(count)]}
    if unusual:
        given[unusual].insert(count // 2, "\ud83d")

    found = fast.read_batch(fast.write(given))
    assert {**found, "events": list(found["events"])} == given


def test_similar_strings_are_not_confused(fast):
    texts = [f"{'a' * before}{middle}{'a' * after}" for before in range(11) for after in range(11) for middle in "ab\0"]
    value = [{text: text} for text in texts]
    assert fast.read(json.dumps(value)) == value


def test_collections_are_written_natively(fast):
    value = [{1, (2, 3)}, frozenset("a"), deque([[1]], 2), Counter("aab"), OrderedDict(a=[]), defaultdict(list, a=[1])]
    assert type(fast.state(value)) is bytes

    for each in (value, [value, value[0]], [value, value[-1]["a"]]):
        codec_checks.compare_value(fast, codec_checks.GENERAL, each, None)


def test_a_copy_shares_no_mutable_part(fast):
    value = {"a": [Open(Pair([], ({},)))]}
    inner = fast.copy(value)["a"][0].inner
    inner.left.append(1)
    inner.right[0]["b"] = 1
    assert value == {"a": [Open(Pair([], ({},)))]}


def test_no_objects_leak(fast):
    def blocks_after_a_round():
        for number in range(300):
            for last in (b"usual", {number}, {number: 1}):
                value = {"a": [Open(Pair(f"{number}\n", (number + 0.5, 10**30 + number)))], "last": last}
                fast.read(fast.write([fast.record(fast.copy(value))]))
        gc.collect()
        return sys.getallocatedblocks()

    before = blocks_after_a_round()
    assert blocks_after_a_round() - before < 200
