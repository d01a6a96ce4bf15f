"""Filters, timestamp functions and key selectors that change their records on a cluster, where that is only a warning."""

import json
import math
import re
from datetime import datetime
from functools import partial
from operator import itemgetter

import pytest

from millrace import application, files
from millrace.effects import may_change_record

WANTED = {"DE", "FR"}
CODE = re.compile("[A-Z]+")

# The rare order comes after those that a cluster samples.
ORDERS = [*({"id": number, "to": {"country": "FR"}} for number in range(150)), {"id": 150, "to": {}}, "not an object"]
COMPLETED = [*ORDERS[:150], {"id": 150, "to": {"country": "DE"}}, "not an object"]


def complete(order):
    if isinstance(order, dict):
        order["to"].setdefault("country", "DE")
    return 1


def same(order):
    return order


def reply_of(build, given):
    """Calls the chain of a cluster, or the process function if there are events."""
    job = application(lambda env, _: build(env.read(files.json("in"))))
    plan = json.loads(job.build('{"args":{},"parallelism":1,"edition":2027,"hasExactValues":true}'))
    function = plan["chain"] if "records" in given else plan["steps"][1]["does"]["processKeyed"]["function"]
    return json.loads(job.call(function, json.dumps({"steps": given["steps"], "checks": False, **given})))


def passed_on(*steps):
    """Returns the orders as the bridge passes them on after a chain."""

    def build(orders):
        for kind, function in steps:
            orders = orders.key_by(function) if kind == "key" else getattr(orders, kind)(function)

    reply = reply_of(build, {"steps": [[kind, number] for number, (kind, _) in enumerate(steps)], "records": ORDERS})
    records = dict(enumerate(reply.get("records", [])))
    return [records.get(row) or ORDERS[origin] for row, origin in enumerate(reply["from"])]


@pytest.mark.parametrize("kind", ["filter", "timestamps"])
@pytest.mark.parametrize("before", [[], [("map", same)]])
@pytest.mark.parametrize("after", [[], [("map", same)], [("filter", bool)], [("key", len)]])
def test_the_change_of_a_filter_or_timestamp_function_is_kept_in_any_chain(kind, before, after):
    assert passed_on(*before, (kind, complete), *after) == COMPLETED


@pytest.mark.parametrize("before", [[], [("map", same)], [("filter", lambda order: same(order))]])
def test_the_change_of_a_key_selector_is_lost_in_any_chain(before):
    assert passed_on(*before, ("key", complete)) == ORDERS


def test_a_changed_record_keeps_its_row_when_others_are_dropped():
    assert passed_on(("filter", complete), ("filter", lambda order: order != ORDERS[0])) == COMPLETED[1:]


def test_unchanged_records_keep_the_text_that_the_bridge_has():
    assert "records" not in reply_of(lambda orders: orders.filter(complete), {"steps": [["filter", 0]], "records": COMPLETED})


@pytest.mark.parametrize("kind", ["filter", "timestamps", "key"])
def test_a_change_to_an_emitted_state_does_not_reach_the_state(kind):
    def emit_state(_, context):
        yield context.state

    def build(orders):
        emitted = orders.key_by().process(emit_state)
        getattr(emitted, "key_by" if kind == "key" else kind)(complete)

    given = {"steps": [[kind, 3]], "cache": 1, "save": 0, "keep": 0, "watermark": None, "now": 0}
    reply = reply_of(build, {**given, "keys": [["a", {"to": {}}]], "events": [[0, "a", None]]})
    assert reply["states"] == [[0, {"to": {}}, False]]


def placed_ms(order):
    return round(datetime.fromisoformat(order["placed"]).timestamp() * 1000)


def extend(order):
    tags = order["tags"]
    tags += ["seen"]


def assign(order):
    order.seen = True


def delete(order):
    del order["id"]


def calling(function):
    return lambda order: function(order)


@pytest.mark.parametrize(
    "function",
    [
        bool,
        itemgetter("id"),
        placed_ms,
        lambda order: order.kind != "ping",
        lambda order: order.get("country", "DE").upper() in WANTED,
        lambda order: CODE.fullmatch(order["code"]) and math.isfinite(order["price"]),
        lambda order: any(line["price"] > 0 for line in order["lines"]),
        calling(placed_ms),
    ],
)
def test_usual_functions_are_known_to_only_read(function):
    assert not may_change_record(function)


@pytest.mark.parametrize(
    "function",
    [
        complete,
        extend,
        assign,
        delete,
        list.pop,
        partial(complete),
        calling(complete),
        lambda order: complete(order),
        lambda order, check=complete: check(order),
        lambda order, checks=(complete,): all(check(order) for check in checks),
        lambda order: any(line.pop("draft") for line in order["lines"]),
        lambda order: order["tags"].sort(),
        lambda order: setattr(order, "seen", True),
    ],
)
def test_every_way_to_change_a_record_is_suspected(function):
    assert may_change_record(function)
