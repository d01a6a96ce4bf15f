"""The operators that Flink's users bring, compared with plain loops, and the tool that runs an application in steps."""

import random
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from operator import itemgetter

import pytest
from test_mistakes import rows
from test_programs import SEED

from millrace import MapState, OperatorListState, UnionListState, application, files, triggers, windows
from millrace.testing import steps

MS = timedelta(milliseconds=1)
USER, CENTS, AT = map(itemgetter, ("user", "cents", "at"))
_RNG = random.Random(SEED)
SALES = [{"user": _RNG.choice("abcd"), "cents": _RNG.randrange(5), "at": at * 3} for at in range(80)]
OF_USERS = [[sale for sale in SALES if sale["user"] == user] for user in "abcd"]


def found(build, **options):
    return sorted(rows(lambda sales: build(sales).map(str), SALES, files.write_lines("out"), **options))


def wanted(values):
    return sorted(map(str, values))


def times(_key, sales, *_):
    return [[AT(sale) for sale in sales]]


def stepped(build, **options):
    job = application(lambda env, _args: build(env.read(files.json("in"), name="in")).write(files.write_json("out"), name="out"))
    return steps(job, sinks=["out"], **options)


@pytest.mark.parametrize("batch", [1, None])
@pytest.mark.parametrize(("method", "select"), [("min_by", min), ("max_by", max)])
def test_min_by_and_max_by_keep_the_first_of_equals(method, select, batch):
    running = [select(sales[: at + 1], key=CENTS) for sales in OF_USERS for at in range(len(sales))]
    assert found(lambda sales: getattr(sales.key_by(USER), method)(CENTS, uid="a"), batch=batch) == wanted(running)
    for kind in (windows.tumbling(1000 * MS), windows.session(1000 * MS), windows.end_of_input()):
        ended = found(
            lambda sales, kind=kind: getattr(sales.timestamps(AT).key_by(USER).window(kind), method)(CENTS), batch=batch
        )
        assert ended == wanted(select(sales, key=CENTS) for sales in OF_USERS)


def test_min_by_fails_on_a_bad_first_record_itself():
    with pytest.raises(RuntimeError, match="The record: None"):
        rows(lambda records: records.key_by(lambda _: 0).min_by(lambda record: record), [None, 1])


@pytest.mark.parametrize(("size", "slide"), [(5, 2), (2, 3)])
def test_count_windows_slide(size, slide):
    last = [sales[:end][-size:] for sales in OF_USERS for end in range(slide, len(sales) + 1, slide)]

    def counted(sales):
        return sales.key_by(USER).window(windows.count(size, slide))

    assert found(lambda sales: counted(sales).process(times)) == wanted(times(0, part)[0] for part in last)
    assert found(lambda sales: counted(sales).max_by(CENTS), discard_instances=SEED) == wanted(
        max(part, key=CENTS) for part in last
    )


def test_a_window_over_all_keys():
    def build(sales):
        return sales.timestamps(AT).window_all(windows.tumbling(60 * MS)).fold(lambda sum, sale: (sum or 0) + CENTS(sale))

    sums = [(None, sum(map(CENTS, SALES[at : at + 20])), windows.TimeWindow(at * 3, at * 3 + 60)) for at in range(0, 80, 20)]
    assert found(build) == wanted(sums)


def test_the_gap_of_a_session_depends_on_the_record():
    sessions = []
    for sales in OF_USERS:
        end = -1
        for sale in sales:
            if AT(sale) > end:
                sessions.append([])
            sessions[-1].append(AT(sale))
            end = max(end, AT(sale) + 1 + 6 * CENTS(sale))
    kind = windows.session(lambda sale: (1 + 6 * CENTS(sale)) * MS)
    assert found(lambda sales: sales.timestamps(AT).key_by(USER).window(kind).process(times)) == wanted(sessions)


SEEN = OperatorListState[int]("seen")


def subtasks(stream):
    """Emits all that a subtask has got so far, which tells the subtasks apart."""

    def keep(sale, context):
        context[SEEN].append(AT(sale))
        yield tuple(context[SEEN])

    return stream.process(keep, states=[SEEN], uid="seen")


@pytest.mark.parametrize(
    ("spread", "group"),
    [
        (lambda sales: sales.key_by(USER).map(dict), USER),
        (lambda sales: sales.key_by(USER).union(sales.filter(lambda _: False)), USER),
        (lambda sales: sales.partition_custom(lambda sale, count: CENTS(sale) % count), lambda sale: CENTS(sale) % 3),
    ],
)
def test_records_reach_their_subtasks(spread, group):
    lists = [eval(row) for row in found(lambda sales: subtasks(spread(sales.rebalance())), parallelism=3)]
    firsts = {(group(SALES[seen[-1] // 3]), seen[0]) for seen in lists}
    assert len(lists) == len(SALES)
    assert len(firsts) == len(set(map(group, SALES)))
    assert len({first for _, first in firsts}) > 1


def test_a_keyed_stream_goes_into_a_sink():
    assert sorted(rows(lambda numbers: numbers.key_by(), range(5), parallelism=2)) == list("01234")


def test_operator_state_outlasts_instances():
    assert found(subtasks, discard_instances=SEED, batch=7) == wanted(tuple(range(0, 3 * at + 1, 3)) for at in range(80))


def test_open_comes_first_and_knows_its_subtask():
    opened = []
    assert rows(lambda ones: ones.map(lambda _: bool(opened), open=opened.append), parallelism=2) == ["true"]
    assert {subtask[:2] for subtask in opened} == {(0, 2), (1, 2)}


class Enough(triggers.Custom):
    """Fires when a window has 10 cents, and at its end."""

    def on_record(self, record, context):
        context.set_timer(context.window.end - 1)
        context.state = (context.state or Decimal(0)) + CENTS(record)
        if context.state >= 10:
            context.state = None
            return "fire_and_purge"
        return None

    def on_timer(self, context, clock):
        return "fire" if (context.timestamp, clock) == (context.window.end - 1, "event") else None

    def on_merge(self, states, context):
        context.state = sum(states)


@pytest.mark.parametrize("kind", [windows.tumbling(1000 * MS), windows.session(1000 * MS)])
def test_a_custom_trigger(kind):
    parts = []
    for sales in OF_USERS:
        parts.append([])
        for sale in sales:
            parts[-1].append(sale)
            if sum(map(CENTS, parts[-1])) >= 10:
                parts.append([])
    fired = found(
        lambda sales: sales.timestamps(AT).key_by(USER).window(kind, trigger=Enough()).process(times), discard_instances=SEED
    )
    assert fired == wanted(times(0, part)[0] for part in parts if part)


def test_a_record_may_carry_the_watermark():
    def build(sales):
        timed = sales.timestamps(AT, watermark=lambda sale, at: at if sale.get("is_last") else None)
        return timed.window_all(windows.tumbling(10 * MS)).process(times)

    with stepped(build) as job:
        assert job.push("in", {"json": [{"at": 1}, {"at": 50}, {"at": 2}]}) == {"out": []}
        assert job.push("in", {"json": [{"at": 9, "is_last": True}]}) == {"out": ["[1,2,9]"]}
        assert job.end() == {"out": ["[50]"]}


def test_a_test_steps_through_records_watermarks_and_the_clock():
    prices, everything = MapState("prices"), UnionListState("all")

    def remember(sale, context):
        context.state = Decimal(CENTS(sale))
        context[prices]["a", 1] = {CENTS(sale)}
        context[everything].append(context.timestamp)
        context.set_timer(context.timestamp + 5)
        context.set_timer(context.now + 100, "processing")

    def build(sales):
        keyed = sales.key_by(lambda sale: (USER(sale), 1))
        return keyed.process(remember, on_timer=lambda _, clock: [clock], states=[prices, everything], uid="it")

    with stepped(build) as job:
        assert (job.state, job.timers) == ([], [])
        job.push("in", {"json": [{"user": "ann", "cents": 3}]}, timestamp=datetime.fromtimestamp(1, UTC))
        assert {stored.name: stored[2:] for stored in job.state} == {
            "state": (("ann", 1), None, Decimal(3)),
            "prices": (("ann", 1), ("a", 1), {3}),
            "all": (None, 0, 1_000),
        }
        assert sorted(job.timers) == [("it", ("ann", 1), "event", 1_005), ("it", ("ann", 1), "processing", 100)]
        assert [job.watermark(1_004), job.watermark(1_005)] == [{"out": []}, {"out": ['"event"']}]
        assert [job.clock(99), job.clock(100)] == [{"out": []}, {"out": ['"processing"']}]
        assert job.timers == []
        with pytest.raises(RuntimeError, match="KeyError: 'user'"):
            job.push("in", {"json": [{}]})
        with pytest.raises(RuntimeError, match="earlier step"):
            job.end()


class Vague(triggers.Custom):
    def on_record(self, _record, _context):
        return True


@pytest.mark.parametrize(
    ("build", "message"),
    [
        (lambda ones: ones.window_all(windows.end_of_input(), trigger=Vague()).fold(max), "not True"),
        (lambda ones: ones.window_all(windows.end_of_input(), trigger=Vague), "or extend triggers.Custom"),
        (lambda ones: ones.window_all(windows.count(2, 1), trigger=triggers.count(1)), "cannot have a trigger"),
        (lambda ones: ones.window_all(windows.count(2, 1)).join(ones.key_by(), max), "cannot have a trigger or a count"),
        (lambda ones: ones.timestamps(int).window_all(windows.session(lambda _: MS / 2)).min_by(int), "at least a millisecond"),
        (lambda ones: ones.timestamps(int, out_of_order=MS, watermark=max), "not both"),
        (lambda ones: ones.partition_custom(lambda _, count: count).map(int, parallelism=2), "from 0 to 1, but has returned 2"),
        (lambda ones: ones.process(max, states=[OperatorListState("a", MS)]), "cannot have a ttl"),
        (lambda ones: ones.map(int, open=lambda _: 1 / 0), "ZeroDivisionError"),
        (lambda ones: ones.map(lambda _: object()), "use a member of an Enum"),
    ],
)
def test_a_mistake_is_named(build, message):
    with pytest.raises(RuntimeError, match=message):
        rows(build)
