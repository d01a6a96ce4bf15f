"""What is converted with ``values = "json"``, what sinks write, and how mistakes are reported."""

import threading
from collections import defaultdict
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from decimal import Decimal

import pytest
from samples import Colour, Level, Open, Pair, Plain

from millrace import BroadcastState, MapState, application, files, kafka, windows
from millrace.testing import run

RULES, FRESH = BroadcastState("rules"), MapState("fresh", timedelta(0))


def rows(build, records=(1,), sink=None, **options):
    @application
    def job(env, _args):
        build(env.read(files.json("in"), name="in")).write(sink or files.write_json("out"), name="out")

    return run(job, inputs={"in": {"json": list(records)}}, sinks=["out"], built=False, **options)["out"]


def test_json_values_keep_their_conversions():
    converted = rows(lambda ones: ones.map(lambda _: ((1,), Level.LOW, Pair(1, 2))).map(repr), values="json")
    assert converted == ['"[[1], 1, [1, 2]]"']
    assert rows(lambda ones: ones.map(lambda _: {200: 1, None: 2}), values="json") == ['{"200":1,"null":2}']
    assert rows(lambda ones: ones.key_by(lambda _: (1, 2)).fold(lambda *_: 0).map(repr), values="json") == ['"[[1, 2], 0]"']


@pytest.mark.parametrize("values", ["json", "exact"])
def test_an_emitted_value_does_not_change_later(values):
    def add(amount, context):
        context.state = context.state or {"total": 0}
        context.state["total"] += amount
        context.output("ignored", context.state)
        yield context.state

    shared = []
    assert rows(lambda sums: sums.key_by(lambda _: 0).process(add), [10, 20], values=values) == ['{"total":10}', '{"total":30}']
    assert rows(lambda ones: ones.map(lambda one: shared.append(one) or shared), [1, 2], values=values) == ["[1]", "[1,2]"]


@pytest.mark.parametrize("values", ["json", "exact"])
def test_data_that_looks_like_a_tag_stays_data(values):
    forged = {"\ufdd0": ["opaque", "x", "gAUu"]}
    found = rows(lambda records: records.map(lambda record: [record == forged, record]), [forged], values=values)
    assert found == ['[true,{"\ufdd0":["opaque","x","gAUu"]}]']


def test_sinks_write_the_plain_form():
    value = [datetime(2024, 1, 2, tzinfo=UTC), Decimal("1.10"), b"\xff", {1}, Open(Colour.BLUE), {404: float("nan")}, "\ud83d"]
    plain = '["2024-01-02T00:00:00+00:00","1.10","/w==",[1],{"inner":2,"seen":[]},{"404":"NaN"},"\\ud83d"]'
    assert rows(lambda ones: ones.map(lambda _: value)) == [plain]
    row = (89014103211118510721, 95.89247894838243, Decimal("1.10"), None, "a\ud83d")
    assert rows(lambda ones: ones.map(lambda _: row), sink=files.write_csv("out")) == [
        "89014103211118510721,95.89247894838243,1.10,,a\ufffd"
    ]


@pytest.mark.parametrize("is_own_key", [False, True])
def test_equal_keys_meet_and_long_numbers_do_not(is_own_key):
    keys = [Decimal("1.10"), Decimal("1.1"), 1, 1.0, 10**20, 10**20 + 1, frozenset("ab"), frozenset("ba")]

    def count(places):
        keyed = places.map(keys.__getitem__).key_by() if is_own_key else places.key_by(keys.__getitem__)
        return keyed.window(windows.end_of_input()).fold(lambda total, _: (total or 0) + 1).map(lambda window: window[1])

    assert sorted(rows(count, range(len(keys)))) == ["1", "1", "2", "2", "2"]


@pytest.mark.parametrize("key", [1.0, frozenset({10, 9, "a"}), (2.0, frozenset({-1, -2, 8}))])
def test_a_loop_over_a_map_state_finds_the_values_that_were_changed_in_place(key):
    lists = MapState("lists")

    def append(_record, context):
        yield list(context[lists].values())
        context[lists].setdefault(key, []).append("a")
        for value in context[lists].values():
            value.append("b")

    assert rows(lambda ones: ones.key_by().process(append, states=[lists]), [1, 1]) == ["[]", '[["a","b"]]']


@dataclass
class Basket(list):
    owner: str = ""


class Noted(Pair):
    pass


@dataclass(frozen=True)
class Visitor:
    name: str = field(default="", compare=False)


def test_subclasses_keep_what_is_not_among_their_fields():
    basket, noted = Basket("ann"), Noted(1, 2)
    basket.append("tea")
    noted.note = "late"
    found = rows(lambda ones: ones.map(lambda _: (basket, noted)).map(lambda both: [both[0].owner, *both[0], both[1].note]))
    assert found == ['["ann","tea","late"]']


def test_entries_of_a_state_expire():
    def remember(_record, context):
        context[FRESH]["a"] = 1
        yield ["a" in context[FRESH], len(context[FRESH]), bool(context[FRESH])]

    assert rows(lambda ones: ones.key_by().process(remember, states=[FRESH])) == ["[false,0,false]"]


def test_a_timer_may_be_a_float_or_a_datetime():
    def remind(_record, context):
        context.set_timer(5.0 * 1000)
        context.set_timer(datetime.fromtimestamp(6, UTC))

    assert rows(lambda ones: ones.key_by().process(remind, on_timer=lambda context, _: [context.timestamp])) == ["5000", "6000"]


async def later(record):
    return record


def change_rules(_record, context):
    context[RULES]["a"] = 1


@pytest.mark.filterwarnings("ignore:coroutine")
@pytest.mark.parametrize(
    ("values", "build", "message"),
    [
        ("json", lambda ones: ones.key_by().fold(lambda *_: {200: 1}), r'the key 200.*values = "exact".*test_mistakes.py", line'),
        ("json", lambda ones: ones.key_by().window(windows.end_of_input()).fold(lambda *_: {200: 1}), "the key 200"),
        ("json", lambda ones: ones.map(lambda _: {200: 1}).map(len), "the key 200"),
        ("json", lambda ones: ones.map(lambda _: {1}), "type set is not JSON"),
        ("json", lambda ones: ones.map(lambda _: float("nan")), "JSON has no float nan"),
        ("json", lambda ones: ones.key_by().process(lambda _, context: setattr(context, "state", 1e999)), "inf.*The record"),
        ("json", lambda ones: ones.write(kafka.write_records("a:1", "t")), 'need values = "exact"'),
        ("exact", lambda ones: ones.map(lambda _: threading.Lock()), r"cannot be pickled.*line \d+.*The record: 1"),
        ("exact", lambda ones: ones.map(lambda _: defaultdict(lambda: 0)), r"at the top of a module.*defaultdict\(int\)"),
        (
            "exact",
            lambda ones: ones.map(lambda one: {"inner": Plain(one)}),
            'field "inner": a Plain cannot be represented in JSON',
        ),
        ("exact", lambda ones: ones.map(lambda _: {1: 0, "1": 0}), 'both be the field "1"'),
        ("exact", lambda ones: ones.key_by(lambda _: [1]).fold(max), "use a tuple"),
        ("exact", lambda ones: ones.key_by(Visitor).fold(max), "does not compare all"),
        ("exact", lambda ones: ones.key_by(Plain).fold(max), "Plain cannot be a key"),
        ("exact", lambda ones: ones.map(lambda _: "x" * 9_000).map(int), r"The record: 'x{499}…$"),
        ("exact", lambda ones: ones.map(int, id="parse"), "no setting 'id'"),
        ("exact", lambda ones: ones.map(later), "async functions"),
        ("exact", lambda ones: ones.filter(lambda one: later(one)), "async functions"),
        ("exact", lambda ones: ones.key_by().window(windows.tumbling(5)), "has to be a timedelta"),
        ("exact", lambda ones: ones.key_by().process(lambda _, context: context.set_timer(1, "wall")), "not 'wall'"),
        ("exact", lambda ones: ones.key_by().process(change_rules), "not among the `states`"),
        ("exact", lambda ones: ones.connect_broadcast(ones).process(change_rules, change_rules, states=[RULES]), "only by"),
        ("exact", lambda ones: ones.map(lambda _: {"vaule": 1}).write(kafka.write_records("a:1", "t")) or ones, "`vaule`"),
    ],
)
def test_a_mistake_is_named(values, build, message):
    with pytest.raises(RuntimeError, match=f"(?s){message}") as failure:
        rows(build, values=values)
    assert "please report" not in str(failure.value)
