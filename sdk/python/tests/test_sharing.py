"""Objects that pass between chained functions, and the checks that find shared ones."""

import json
import random
import re
import threading
from copy import deepcopy
from unittest.mock import Mock

import pytest
from samples import Open
from test_editions import in_window
from test_mistakes import rows

from millrace import ListState, MapState, application, files, windows

PAYMENT = {"amount": 5, "name": "Ann", "label": None, "notes": []}
LIST = ListState("list")
MAP = MapState("map")

PRODUCERS = {
    "flat_map": lambda ones, emit: ones.flat_map(emit),
    "process": lambda ones, emit: ones.process(emit),
    "window": lambda ones, emit: in_window(ones).process(emit),
}


def on_cluster(build, given):
    """Makes a call to the first function that handles ``given``, with the sampled checks of a cluster."""
    job = application(lambda env, _: build(env.read(files.json("in"))))
    plan = json.loads(job.build('{"args":{},"parallelism":1,"edition":2027,"hasExactValues":true}'))
    function = plan["chain"] if "records" in given else plan["steps"][-1]["does"]["processKeyed"]["function"]
    return json.loads(job.call(function, json.dumps({"steps": [], "checks": False, **given})))["records"]


@pytest.mark.parametrize("producer", [*PRODUCERS.values(), lambda ones, emit: ones.key_by().process(emit)])
def test_any_object_may_pass_between_chained_functions(producer):
    def emit(*_):
        yield {"match": re.match("a", "a"), "letters": (letter for letter in "bc"), "lock": threading.Lock()}

    def build(ones):
        return producer(ones, emit).filter(bool).map(lambda found: found["match"][0] + "".join(found["letters"]))

    assert rows(build, edition=2027) == ['"abc"']


def test_a_record_that_cannot_be_encoded_is_still_separated_from_the_state():
    def collect(number, context):
        context.state = [*(context.state or []), number]
        yield Open((context.state, threading.Lock()))

    def build(numbers):
        return numbers.key_by(lambda _: 0).process(collect).map(lambda box: box.inner[0].pop(0))

    assert rows(build, [1, 2], edition=2027) == ["1", "1"]


def test_a_view_of_the_state_is_separated_from_it():
    def collect(number, context):
        context.state = context.state or {"all": []}
        context.state["all"].append(number)
        yield context.state.values()

    def build(numbers):
        return numbers.key_by(lambda _: 0).process(collect).map(lambda lists: next(iter(lists)).pop(0))

    assert rows(build, [1, 2], edition=2027) == ["1", "1"]


class Forgetful:
    def __init__(self, number):
        self.number = number

    def __getstate__(self):
        self.number = None
        return self.__dict__


def test_a_sampled_check_does_not_pickle_an_object_with_its_own_code():
    given = {"steps": [["map", 0], ["filter", 1], ["map", 2]], "records": [1] * 150}
    assert on_cluster(lambda ones: ones.map(Forgetful).filter(bool).map(lambda it: it.number), given) == [1] * 150


def test_a_cluster_only_warns_of_a_filter_that_changes_its_record(capsys):
    given = {"steps": [["filter", 0], ["map", 1]], "records": [[1, 2]] * 150}
    assert on_cluster(lambda lists: lists.filter(list.pop).map(len), given) == [1] * 150
    assert capsys.readouterr().err.count("must not change its record") == 1


def test_a_cluster_only_warns_of_states_that_share_an_object(capsys):
    shared = []

    def collect(_, context):
        context.state["seen"] = shared
        shared.append(0)
        yield len(shared)

    given = {"cache": 1, "save": None, "keep": None, "watermark": None, "now": 0, "keys": [["a", {}], ["b", {}]]}
    given["events"] = [[key, 0, None] for key in (0, 1, 0, 1)]
    assert on_cluster(lambda records: records.key_by().process(collect), given) == [1, 2, 3, 4]
    assert capsys.readouterr().err.count("share an object") == 1


@pytest.mark.parametrize("edition", [2026, 2027])
@pytest.mark.parametrize("values", ["exact", "json"])
def test_each_pair_of_a_window_join_has_its_own_objects(edition, values):
    def build(records):
        keyed = records.timestamps(len).key_by(len)
        return keyed.window(windows.end_of_input()).join(keyed, lambda left, right: left[0].pop() + right[0].pop())

    assert sorted(rows(build, [[[1]], [[2]]], edition=edition, values=values)) == ["2", "3", "3", "4"]


def for_each_tag(*_):
    payment = deepcopy(PAYMENT)
    for tag in range(2):
        payment["tag"] = tag
        yield payment


def in_cents(payment):
    payment["amount"] *= 100
    return payment


def count_visits(payment):
    payment["visits"] = payment.get("visits", 0) + 1
    return payment


@pytest.mark.parametrize("producer", PRODUCERS)
@pytest.mark.parametrize(
    "change",
    [in_cents, count_visits, lambda payment: payment["notes"].append(1), lambda payment: payment.setdefault("new", []).append(1)],
)
def test_a_record_that_is_changed_twice_fails_the_test(producer, change):
    with pytest.raises(RuntimeError, match="shared .* emitted twice.*copy"):
        rows(lambda ones: PRODUCERS[producer](ones, for_each_tag).map(change), edition=2027)


def test_a_shared_object_is_found_inside_records_of_different_batches():
    kept = Open(deepcopy(PAYMENT))
    with pytest.raises(RuntimeError, match="shared dict.*'amount'"):
        rows(lambda ones: ones.map(lambda _: (kept,)).map(lambda row: in_cents(row[0].inner)), [1, 1], batch=1, edition=2027)


def test_sharing_without_an_effect_passes():
    audit = Mock()

    def overwrite(pair):
        payment, log = pair
        log(payment["tag"])
        payment["tag"] += 1
        payment["name"] = payment["name"].lower()
        payment["label"] = f"{payment['name']}{payment['tag']}"
        payment.update(id=random.random())
        return payment["label"]

    def build(ones):
        return ones.flat_map(for_each_tag).map(lambda payment: (payment, audit)).map(overwrite)

    assert rows(build, edition=2027) == ['"ann1"', '"ann2"']
    assert audit.call_count == 2


def with_fee(*_):
    payment = deepcopy(PAYMENT)
    yield payment
    yield {"amount": payment["amount"] // 5}


def flag_first(payment):
    if payment["tag"] == 0:
        payment["is_first"] = True
    return payment


@pytest.mark.parametrize(
    ("emit", "change", "warnings"),
    [(with_fee, in_cents, 1), (for_each_tag, flag_first, 1), (lambda _: map(deepcopy, for_each_tag()), in_cents, 0)],
)
def test_sharing_that_may_have_an_effect_causes_one_warning(emit, change, warnings, capsys):
    rows(lambda ones: ones.flat_map(emit).map(change), [1, 1], edition=2027)
    assert capsys.readouterr().err.count("shared") == warnings


def in_value_state(keyed, fold):
    def process(record, context):
        context.state = fold(context.state, record)

    return keyed.process(process)


def in_map_state(keyed, fold):
    def process(record, context):
        context[MAP][0] = fold(context[MAP].get(0), record)

    return keyed.process(process, states=[MAP])


@pytest.mark.parametrize(
    "operator",
    [
        in_value_state,
        in_map_state,
        lambda keyed, fold: keyed.fold(fold),
        lambda keyed, fold: keyed.window(windows.end_of_input()).fold(fold),
    ],
)
def test_a_default_that_two_keys_change_fails_the_test(operator):
    def run(copy):
        default = {"seen": []}

        def collect(state, number):
            state = state or copy(default)
            state["seen"].append(number)
            return state

        rows(lambda numbers: operator(numbers.key_by(), collect), [1, 1, 1, 2], edition=2027)

    run(deepcopy)
    with pytest.raises(RuntimeError, match="share an object.*copy"):
        run(dict)


@pytest.mark.parametrize(("is_replaced", "warnings"), [(False, 1), (True, 0)])
def test_a_lost_change_to_a_list_state_causes_one_warning(is_replaced, warnings, capsys):
    def process(_, context):
        context[LIST].append({"amount": 1})
        changed = [in_cents(payment) for payment in context[LIST]]
        if is_replaced:
            context[LIST].replace(changed)

    rows(lambda ones: ones.key_by().process(process, states=[LIST]), [1, 1], edition=2027)
    assert capsys.readouterr().err.count("is lost") == warnings
