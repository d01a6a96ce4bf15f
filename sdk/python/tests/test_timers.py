"""Timers that share a call, and cached states with a time to live, behave like plain models."""

import random
from datetime import timedelta

import pytest
from test_mistakes import rows
from test_programs import SEED

from millrace import ListState, application, files, windows
from millrace.testing import steps

KEYS = 7
EVENTS_MAX = 40
TTL_MS = 100
FIRED = ListState("fired")


def changes_of(time, count):
    """Returns the timers that a handler sets or deletes. A time tells its key, so that no two timers have the same."""
    rng = random.Random(SEED * 1_000_000 + time * 100 + count)
    return [
        (time + KEYS * rng.randrange(-1, 6), rng.random() < 0.4) for _ in range(rng.randrange(3) if count < EVENTS_MAX else 0)
    ]


@pytest.mark.parametrize("options", [{}, {"batch": 3}, {"discard_instances": SEED}, {"parallelism": 2}])
def test_handlers_may_set_and_delete_timers_that_are_due(options):
    times = random.Random(SEED).sample(range(100, 500), 250)
    due, counts, wanted = set(times), [0] * KEYS, []
    while due:
        due.remove(time := min(due))
        counts[time % KEYS] += 1
        wanted.append(f"{time} {counts[time % KEYS]}")
        for at, is_set in changes_of(time, counts[time % KEYS]):
            (due.add if is_set else due.discard)(at)

    def on_timer(context, _clock):
        context[FIRED].append(context.timestamp)
        context.state = count = (context.state or 0) + 1
        for at, is_set in changes_of(context.timestamp, count):
            (context.set_timer if is_set else context.delete_timer)(at)
        yield f"{context.timestamp} {len(context[FIRED])}"

    def build(stream):
        keyed = stream.key_by(lambda time: time % KEYS)
        return keyed.process(lambda time, context: context.set_timer(time), on_timer=on_timer, states=[FIRED])

    order = sorted if "parallelism" in options else list
    assert order(rows(build, times, files.write_lines("out"), **options)) == order(wanted), f"MILLRACE_SEED={SEED}"


def use(state, action):
    """Returns the next state, and whether it is to be assigned. Two flips in a row undo each other."""
    if action == "clear":
        return None, True
    if action == "flip" and state is not None:
        state["is_on"] = not state["is_on"]
    elif action == "assign":
        return state or {"is_on": False}, True
    return state, False


@pytest.mark.parametrize(("values", "edition"), [("json", 2026), ("exact", 2026), ("exact", 2027)])
def test_only_a_change_renews_the_time_to_live(values, edition):
    def process(record, context):
        state, is_assigned = use(context.state, record[1])
        if is_assigned:
            context.state = state
        yield str(state)

    @application
    def job(env, _args):
        # A test pushes records one by one. Those of a list then share a call.
        records = env.read(files.json("in"), name="in").flat_map(lambda records: records)
        keyed = records.key_by(lambda record: record[0])
        keyed.process(process, ttl=timedelta(milliseconds=TTL_MS)).write(files.write_lines("out"), name="out")

    rng, model, now = random.Random(SEED), {}, 0
    with steps(job, sinks=["out"], values=values, edition=edition) as running:
        for _ in range(60):
            running.clock(now := now + rng.choice([0, 30, 60]))
            records = [[rng.randrange(3), rng.choice(["assign", "clear", *["flip", "read"] * 3])] for _ in range(5)]

            wanted = []
            for key, action in records:
                stored, expires_at = model.get(key, (None, 0))
                state, is_assigned = use(stored if now < expires_at else None, action)
                model[key] = (state, now + TTL_MS if is_assigned or action == "flip" else expires_at)
                wanted.append(str(state))

            assert running.push("in", {"json": [records]})["out"] == wanted, f"MILLRACE_SEED={SEED}"


@pytest.mark.parametrize(("minutes", "merge", "warns"), [(10, None, True), (9, None, False), (10, max, False)])
def test_a_fold_over_many_sliding_windows_asks_for_merge(capsys, minutes, merge, warns):
    slides = windows.sliding(timedelta(minutes=minutes), timedelta(minutes=1))
    rows(lambda ones: ones.timestamps(int).key_by().window(slides).fold(lambda _, one: one, merge=merge, uid="sums"))
    assert ("millrace warning: the fold 'sums' adds each record to 10 sliding windows" in capsys.readouterr().err) == warns
