"""Files that are only a function, and the other shorthands for a first job."""

import asyncio
import json
from datetime import timedelta
from types import ModuleType

import pytest

from millrace import application, function_file, native, streams
from millrace.application import Failed
from millrace.function_file import application_of
from millrace.testing import run, steps

WIRING = ["--from", "stream:orders", "--to", "stream:totals"]
BY_ITEM = [*WIRING, "--key", "item"]
ORDERS = [{"item": "tea", "amount": 2}, {"item": "mug", "amount": 0}, {"item": "tea", "amount": 3}]


def module_of(**members):
    module = ModuleType("app")
    vars(module).update(members)
    return module


def results_of(handle, args=WIRING, events=ORDERS):
    job = application_of(module_of(handle=handle))
    rows = run(job, args=args, inputs={"stream": {"json": events}}, sinks=["stream"], built=False, edition=2027)
    return [json.loads(row) for row in rows["stream"]]


def plan_of(job, **args):
    given = {name: [value] for name, value in args.items()}
    return job.build(json.dumps({"args": given, "parallelism": 1, "edition": 2027, "hasExactValues": True}))


def add(order, context):
    context.state = (context.state or 0) + order["amount"]
    return {context.key: context.state}


def test_a_function_has_a_state_for_each_key():
    assert results_of(add, BY_ITEM) == [{"tea": 2}, {"mug": 0}, {"tea": 5}]


def test_a_key_may_be_a_nested_field_or_have_a_dot_in_its_name():
    events = [{"to": {"city": "Oslo"}}, {"to.city": "Rome"}]
    assert results_of(lambda _, context: context.key, [*WIRING, "--key", "to.city"], events) == ["Oslo", "Rome"]


def test_every_result_but_none_is_one_record():
    values = [0, None, False, "", [1, 2], {}]
    assert results_of(lambda event: event["value"], events=[{"value": value} for value in values]) == [0, False, "", [1, 2], {}]


def test_a_function_may_be_a_generator_or_async():
    def amounts(order, _context):
        yield from range(order["amount"])

    async def item(order):
        return order["item"]

    assert results_of(amounts) == [0, 1, 0, 1, 2]
    assert results_of(item) == ["tea", "mug", "tea"]


def test_background_tasks_end_before_the_next_event():
    tasks, audited = [], []

    async def audit(item, depth):
        await asyncio.sleep(0.001)
        if depth == 0:
            audited.append(item)
        else:
            tasks.append(asyncio.create_task(audit(item, depth - 1)))

    async def handle(order):
        tasks.append(asyncio.create_task(audit(order["item"], 1)))
        return len(audited)

    assert results_of(handle) == [0, 1, 2]
    assert audited == ["tea", "mug", "tea"]


def test_an_endless_background_task_is_cancelled_with_a_warning(monkeypatch, capsys):
    monkeypatch.setattr(function_file, "_BACKGROUND_SECONDS_MAX", 0.01)
    tasks = []

    async def handle(order):
        tasks.append(asyncio.create_task(asyncio.Event().wait()))
        return order["item"]

    assert results_of(handle) == ["tea", "mug", "tea"]
    assert capsys.readouterr().err.count("cancelled 0.01 s after the function returned: Event.wait.") == 3


def test_an_application_wins_over_a_function():
    job = application(lambda _env, _args: None)
    assert application_of(module_of(handle=add, job=job)) is job


@pytest.mark.parametrize("key", [{}, {"key": "to.city"}])
def test_another_flag_shows_an_application_with_the_same_steps(key):
    shorthand = application_of(module_of(handle=add))
    flags = {"from": "stream:orders", "to": "stream:totals", **key}
    with pytest.raises(Failed, match="but not --window") as failure:
        plan_of(shorthand, window="1 min", **flags)

    grown = module_of(handle=add)
    exec(failure.value.value.partition("keeps the state:\n\n")[2], vars(grown))  # noqa: S102 - it is the SDK's own advice
    assert json.loads(plan_of(application_of(grown)))["steps"] == json.loads(plan_of(shorthand, **flags))["steps"]


@pytest.mark.parametrize(
    ("handle", "args", "message"),
    [
        (add, WIRING[:2], "--to is missing.*--from stream:NAME"),
        (add, ["--from", "orders", *WIRING[2:]], "--from has to be stream:NAME, but is 'orders'"),
        (add, [*WIRING, "--key", "user"], "(?s)no field 'user', which --key names.*The record: {'item': 'tea'"),
        (add, WIRING, "context.state needs a key: add --key FIELD"),
        (lambda _, context: setattr(context, "state", 1), WIRING, "context.state needs a key"),
        (lambda _, context: context.set_timer(1), BY_ITEM, r"cannot use context.set_timer\(\). Write an application"),
        (lambda: 1, WIRING, r"has to take \(event, context\) or \(event\)"),
    ],
)
def test_a_mistake_says_what_to_do(handle, args, message):
    with pytest.raises(RuntimeError, match=message):
        results_of(handle, args)


@pytest.mark.parametrize("members", [{"handler": add}, {"lambda_handler": add, "handler": 1}, {"handle": add, "handler": max}])
def test_the_names_of_aws_lambda_are_accepted_after_handle(members):
    flags = {"from": "stream:orders", "to": "stream:totals"}
    assert plan_of(application_of(module_of(**members)), **flags) == plan_of(application_of(module_of(handle=add)), **flags)


def test_a_function_with_another_name_has_to_be_renamed():
    with pytest.raises(ValueError, match="`main` for each event, rename it to `handle`"):
        application_of(module_of(main=add))


@pytest.mark.parametrize("records", ["json", "text"])
def test_all_ways_to_name_a_stream_give_the_same_plan(records):
    options = {"name": "orders", "lost-messages": "skip"}
    shorthand = getattr(streams, records)
    connectors = [
        native("stream", records, name="orders", lost_messages="skip"),
        native("stream", records=records, name="orders", lost_messages="skip"),
        native("stream", records, options),
        native("stream", options, records),
        shorthand("orders", lost_messages="skip"),
        shorthand("orders", {"lost-messages": "skip"}),
    ]

    def copying(connector):
        return application(lambda env, _: env.read(connector).write(connector))

    assert len({plan_of(copying(connector)) for connector in connectors}) == 1


def test_a_timer_fires_after_its_duration_on_the_wall_clock_unless_it_is_deleted():
    def restart(_, context):
        if context.state is not None:
            context.delete_timer(context.state, "processing")
        context.state = context.set_timer_after(timedelta(seconds=2))

    @application
    def silence(env, _args):
        keyed = env.read(streams.text("in"), name="in").key_by()
        keyed.process(restart, on_timer=lambda context, clock: [f"{context.key} {clock}"]).write(streams.text("out"), name="out")

    with steps(silence, sinks=["out"]) as job:
        job.push("in", {"text": ["a"]})
        job.clock(1000)
        job.push("in", {"text": ["a"]})
        assert job.clock(2999) == {"out": []}
        assert job.clock(3000) == {"out": ["a processing"]}
