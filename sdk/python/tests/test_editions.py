"""Chains, decoded state and the end-of-input hook, and what differs between the editions."""

import json
import math
import threading
from datetime import timedelta

import pytest
from samples import Open, Pair
from test_mistakes import rows

from millrace import ListState, OperatorListState, chains, windows
from millrace.values import JSON
from millrace.watcher import Watcher

both_editions = pytest.mark.parametrize("edition", [2026, 2027])


def in_all_batches(build, records, **options):
    found = rows(build, records, **options)
    assert rows(build, records, batch=1, discard_instances=1, **options) == found
    return [json.loads(row) for row in found]


@both_editions
def test_a_chain_keeps_timestamps_and_lets_a_generator_reuse_its_record(edition):
    def twice(record):
        for record["part"] in range(2):
            yield record

    def build(records):
        timed = records.timestamps(lambda record: record["at"]).filter(lambda record: record["at"] != 2)
        keyed = timed.flat_map(twice).map(Open).key_by(lambda box: (box.inner["part"],))
        return keyed.process(lambda box, context: [[box.inner["part"], *context.key, context.timestamp]])

    found = in_all_batches(build, [{"at": 1}, {"at": 2}, {"at": 3}], edition=edition)
    assert found == [[0, 0, 1], [1, 1, 1], [0, 0, 3], [1, 1, 3]]


@pytest.mark.parametrize("step", ["filter", "timestamps", "key_by"])
def test_only_a_map_may_change_its_record(step):
    def build(records):
        return getattr(records.map(dict), step)(lambda record: record["items"].pop()).map(dict)

    assert rows(build, [{"items": [1]}], edition=2026) == ['{"items":[1]}']
    with pytest.raises(RuntimeError, match="must not change its record"):
        rows(build, [{"items": [1]}], edition=2027)


def test_a_failure_names_its_own_step_and_record():
    def forgiving(number):
        try:
            yield number - 1
        except ZeroDivisionError:
            yield 1

    with pytest.raises(RuntimeError, match=r"(?s)invert.*ZeroDivisionError[^\n]*\nThe record: 0$"):
        rows(lambda ones: ones.flat_map(forgiving, name="first").map(lambda number: 1 / number, name="invert"))


@both_editions
def test_a_later_map_cannot_change_the_state(edition):
    def collect(number, context):
        context.state = context.state or []
        context.state.append(number)
        yield context.state

    def build(numbers):
        return numbers.key_by(lambda _: 0).process(collect).map(lambda state: state.pop(0))

    assert in_all_batches(build, [1, 2, 3], edition=edition) == [1, 1, 1]


@both_editions
@pytest.mark.parametrize("size", [1, 1_000])
def test_keys_do_not_share_a_default_state(edition, size):
    default = [0] * size

    def count(state, record):
        if record[1] == "reset":
            return default
        state[0] += 1
        return state

    def process(record, context):
        context.state = count(context.state, record)
        yield context.key, context.state

    def build(records):
        keyed = records.key_by(lambda record: record[0])
        results = keyed.fold(count).union(keyed.process(process), keyed.window(windows.end_of_input()).fold(count))
        return results.map(lambda result: result[1][0])

    records = [[key, action] for action in ("reset", "add", "reset", "add") for key in "ab"]
    assert set(rows(build, records, edition=edition)) == {"0", "1"}
    assert default[0] == 0


@pytest.mark.parametrize("state", [math.nan, {"mean": math.nan}, [[math.inf]]])
def test_a_state_that_json_lacks_fails_its_own_record(state):
    def assign(number, context):
        context.state = state if number == 2 else 0

    with pytest.raises(RuntimeError, match=r"(?s)JSON has no float.*The record: 2$"):
        rows(lambda numbers: numbers.key_by(lambda _: 0).process(assign), [1, 2, 3], values="json")


def test_a_change_in_place_that_cannot_be_stored_fails_without_a_checkpoint():
    def change(number, context):
        if number == 2:
            context.state.append(threading.Lock())
        else:
            context.state = []

    with pytest.raises(RuntimeError, match=r"(?s)lock.*The record: 2"):
        rows(lambda numbers: numbers.key_by(lambda _: 0).process(change), [1, 2, 3], edition=2027, batch=1)


def test_a_flat_json_accumulator_may_hold_infinity_until_it_is_stored():
    def cheapest(state, price):
        return {"low": min(state["low"] if state else math.inf, price or math.inf)}

    def build(prices):
        return prices.key_by(lambda _: 0).window(windows.end_of_input()).fold(cheapest)

    assert rows(build, [0, 0, 3], values="json", edition=2026) == ['[0,{"low":3},null]']
    with pytest.raises(RuntimeError, match="JSON has no float inf"):
        rows(build, [0], values="json", edition=2026)


@pytest.mark.parametrize("text", ["[1e999]", '{"\ufdd0":["bytes","/w=="]}', '{"\ufdd0":["tuple",[1]]}'])
def test_a_filter_gets_a_received_record_without_the_conversions_of_json(text):
    seen = []
    given = {"steps": [["filter", 0], ["key", 0]], "checks": False, "records": [JSON.read(text)]}
    chains.run([chains.Step(seen.append, JSON)], JSON, Watcher(), given)
    assert seen == given["records"]


def test_buffered_records_are_emitted_at_the_end_of_input():
    def buffered(stream, state):
        return stream.process(
            lambda number, context: context[state].append(number), on_end=lambda context: [list(context[state])], states=[state]
        )

    def remember(number, context):
        context.state = number

    def last(numbers):
        return by_parity(numbers).process(remember, on_end=lambda context: [(context.key, context.state)]).map(list)

    def by_parity(numbers):
        return numbers.key_by(lambda number: number % 2)

    assert in_all_batches(lambda numbers: buffered(numbers, OperatorListState("all")), range(3)) == [[0, 1, 2]]
    assert sorted(rows(lambda numbers: buffered(by_parity(numbers), ListState("all")), range(3))) == ["[0,2]", "[1]"]
    assert sorted(rows(last, range(3), edition=2027)) == ["[0,2]", "[1,1]"]
    assert rows(lambda ones: ones.process(lambda *_: None, on_end=lambda _: [7]), []) == ["7"]


def returns_from_generator(*_):
    yield 1
    return 2


def in_window(ones):
    return ones.timestamps(int).key_by().window(windows.tumbling(timedelta(seconds=1)))


PLACES = {
    "flat_map": lambda ones, function: ones.flat_map(function),
    "process": lambda ones, function: ones.process(function),
    "keyed": lambda ones, function: ones.key_by().process(function),
    "second": lambda ones, function: ones.connect(ones).process(lambda *_: None, function),
    "timer": lambda ones, function: ones.key_by().process(lambda _, context: context.set_timer(1), on_timer=function),
    "end": lambda ones, function: ones.process(lambda *_: None, on_end=function),
    "window": lambda ones, function: in_window(ones).process(function),
    "co_group": lambda ones, function: in_window(ones).co_group(ones.timestamps(int).key_by(), function),
}


@pytest.mark.parametrize(
    ("place", "function", "old_rows"),
    [
        *((place, lambda *_: {"a": 1}, {'"a"'}) for place in PLACES),
        ("keyed", lambda *_: "ab", {'"a"', '"b"'}),
        ("keyed", lambda *_: b"a", {"97"}),
        ("keyed", lambda *_: Pair(1, 2), {"1", "2"}),
        ("keyed", lambda *_: 0, set()),
        ("keyed", returns_from_generator, {"1"}),
        ("flat_map", returns_from_generator, {"1"}),
    ],
)
def test_one_record_in_place_of_several_is_an_error_or_a_warning(place, function, old_rows, capsys):
    def build(ones):
        return PLACES[place](ones, function)

    assert set(rows(build, [1, 1], edition=2026)) == old_rows
    assert capsys.readouterr().err.count("warning: a function") == 1

    with pytest.raises(RuntimeError, match=r"(?s)`yield record`.*test_editions.py"):
        rows(build, edition=2027)


@pytest.mark.parametrize(
    ("build", "message"),
    [
        (lambda ones: ones.process(lambda one, _: Open(one)), "not iterable.*`yield record`"),
        (lambda ones: ones.filter(returns_from_generator), "always true"),
        (lambda ones: ones.map(returns_from_generator), "generator cannot be passed on"),
    ],
)
def test_other_wrong_results_are_explained(build, message):
    with pytest.raises(RuntimeError, match=message):
        rows(build, edition=2027)


@pytest.mark.parametrize("batch", [1, 100])
def test_changing_an_object_that_two_states_share_is_an_error(batch):
    def run(steps, edition):
        default = []

        def collect(record, context):
            if record[1] == "start":
                context.state = {}
            elif record[1] == "share":
                context.state["seen"] = default
            elif record[1] == "change":
                context.state["seen"].append(0)
            else:
                yield len(context.state["seen"])

        records = [[key, step] for step in steps for key in "ab"]
        return rows(lambda given: given.key_by(lambda record: record[0]).process(collect), records, batch=batch, edition=edition)

    assert run(["start", "share", "read"], 2027) == ["0", "0"]
    assert run(["start", "share", "change", "read"], 2026) == ["1", "1"]
    with pytest.raises(RuntimeError, match="they share an object"):
        run(["start", "share", "change", "read"], 2027)
