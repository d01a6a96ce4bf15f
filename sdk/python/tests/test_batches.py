"""No result depends on where a batch ends."""

import math
import random
from collections import deque
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta, timezone
from fractions import Fraction

import pytest
from samples import Level, Open, Pair, Plain, shown
from test_mistakes import rows
from test_programs import SEED

from millrace import MapState, files, kafka, windows
from millrace.contexts import Context
from millrace.values import EXACT

BATCHES = (1, 3, None)


@dataclass(slots=True)
class Slotted:
    inner: list = field(default_factory=list)


JSON_BOXES = [lambda items: items, lambda items: {"inner": items}, lambda items: {"\ufdd0": items}]
BOXES = [
    *JSON_BOXES,
    Open,
    Plain,
    Slotted,
    lambda items: Plain([Open(items)]),
    lambda items: Pair(items, 1),
    lambda x: deque([x]),
]


def innermost(box):
    while not (type(box) is list and type(box[0]) is int):
        box = next(iter(box.values())) if isinstance(box, dict) else box.inner if hasattr(box, "inner") else box[0]
    return box


def tangle(boxes, size):
    """Returns a fold that puts the same lists into several boxes, and changes them through one."""

    def fold(state, seed):
        rng, state = random.Random(seed), state or {"boxes": [[0]], "padding": list(range(size))}
        some = rng.choice(state["boxes"])
        if rng.random() < 0.5:
            innermost(some)[0] += 1
        else:
            state["boxes"].append(rng.choice(boxes)(rng.choice([some, innermost(some), [0]])))
        return state

    return fold


def counts(state):
    return str([innermost(box)[0] for box in state["boxes"]]).replace(" ", "")


def in_each_operator(fold, show, records, **options):
    """Returns what a running fold, a function with state and a window show at the end, if all batches give the same."""

    def process(record, context):
        context.state = fold(context.state, record)
        yield show(context.state)

    def build(stream):
        keyed = stream.key_by(lambda _: 0)
        folded = keyed.fold(fold).map(lambda pair: f"fold {show(pair[1])}")
        window = keyed.window(windows.end_of_input()).fold(fold).map(lambda ended: f"window {show(ended[1])}")
        return folded.union(window, keyed.process(process).map("process {}".format))

    found = [rows(build, records, files.write_lines("out"), batch=batch, **options) for batch in BATCHES]
    assert sorted(found[0]) == sorted(found[1]) == sorted(found[2]), f"MILLRACE_SEED={SEED}"
    return dict(row.split(" ", 1) for row in found[0])


@pytest.mark.parametrize("size", [0, 2_000])
@pytest.mark.parametrize(("values", "boxes"), [("exact", BOXES), ("json", JSON_BOXES)])
def test_two_references_stay_one_object(values, boxes, size):
    seeds, fold, state = range(SEED * 100, SEED * 100 + 40), tangle(boxes, size), None
    for seed in seeds:
        state = fold(state, seed)
    assert set(in_each_operator(fold, counts, seeds, values=values).values()) == {counts(state)}


def test_an_object_may_contain_itself():
    def link(last, number):
        node = Open({"number": number, "before": last})
        if last:
            last.inner["next"] = node
        return node

    def show(last):
        before = last.inner["before"]
        return str(before is None or before.inner["next"] is last)

    assert set(in_each_operator(link, show, range(5)).values()) == {"True"}


@pytest.mark.parametrize("size", [0, 2_000])
def test_a_json_state_is_converted_after_each_record(size):
    def fold(state, _record):
        return (Level.LOW, list(range(size)), f"{type(state).__name__},{state and type(state[0]).__name__}")

    assert set(in_each_operator(fold, lambda state: state[2], range(5), values="json").values()) == {"list,int"}


def test_the_order_of_a_set_does_not_depend_on_the_batch():
    def fold(state, number):
        numbers, taken = state or (set(), [])
        numbers.update(range(number, number * 9, 8))
        return numbers, [*taken, *(numbers.pop() for _ in range(len(numbers) - 3))][-20:]

    in_each_operator(fold, lambda state: str([*state[0], *state[1]]), random.Random(SEED).choices(range(1, 30), k=30))


def test_a_state_does_not_stay_tied_to_a_variable():
    scratch = {}

    def remember(record, context):
        yield [context.state, hasattr(context, "note"), context.key]
        scratch["last"] = context.note = record
        context.key.append("changed")
        context.state = scratch

    def build(numbers):
        return numbers.key_by(lambda number: [number % 2]).process(remember)

    wanted = ["[null,false,[0]]", "[null,false,[1]]", '[{"last":0},false,[0]]']
    assert [rows(build, range(3), values="json", batch=batch) for batch in BATCHES] == [wanted] * 3


def test_records_and_entries_keep_their_references_and_sinks_get_copies():
    boxes = MapState("boxes")

    def change(record, context):
        both = context[boxes].setdefault(0, record)
        both.inner.append(1)
        yield both

    def build(ones):
        return ones.flat_map(lambda _: [Open(items := [], items)] * 2).key_by(lambda _: 0).process(change, states=[boxes])

    assert rows(build) == ['{"inner":[1],"seen":[1]}', '{"inner":[1,1],"seen":[1,1]}']


@dataclass
class Message:
    key: dict
    value: dict


def test_a_kafka_record_may_have_one_object_twice():
    sink = kafka.write_records("a:1", "t", "json", key="json")
    twice, copied = (
        rows(lambda ids, make=make: ids.map(lambda id: Message(id, make(id))), [{"a": 1}], sink) for make in (lambda id: id, dict)
    )
    assert twice == copied


def test_a_value_without_shared_objects_keeps_its_form():
    same = (1, Fraction(1, 2), Level.LOW, datetime(2024, 1, 1, tzinfo=UTC))
    assert list(EXACT.state({"a": same, "b": same, "c": [Plain([1]), Plain([1])]})) == ["a", "b", "c"]
    assert shown(EXACT.read(EXACT.write(EXACT.state([same, same])))) == shown([same, same])


def test_floats_are_summed_in_the_same_order():
    def added(*batches):
        contexts = [Context(EXACT) for _ in batches]
        for context, numbers in zip(contexts, batches, strict=True):
            for number in numbers:
                context.sum("sum", number)
        return [update for context in contexts for update in context._added]

    assert added([1e16], [1, 1]) == added([1e16, 1], [1])


def test_times_are_floored():
    rng = random.Random(SEED)
    micros = [rng.randrange(-(10**13), 10**13) * 1_000 + rng.choice([0, 1, 499, 500, 999]) for _ in range(200)]
    zone, epoch = timezone(timedelta(hours=5, minutes=45)), datetime.fromtimestamp(0, UTC)
    forms = [
        lambda micro: (epoch + timedelta(microseconds=micro)).astimezone(zone),
        lambda micro: (epoch + timedelta(microseconds=micro)).astimezone().replace(tzinfo=None),
        lambda micro: Fraction(micro, 1_000),
        lambda micro: math.floor(micro / 100) / 10,
    ]

    def build(stream):
        pairs = stream.flat_map(lambda micro: [(micro, form) for form in range(len(forms))])
        timed = pairs.timestamps(lambda pair: forms[pair[1]](pair[0]))
        return timed.process(lambda _, context: [context.timestamp])

    assert rows(build, micros) == [str(micro // 1_000) for micro in micros for _ in forms]
    assert [windows.milliseconds(timedelta(microseconds=micro)) for micro in micros] == [micro // 1_000 for micro in micros]
