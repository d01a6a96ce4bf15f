"""Sends the calls of SQL to functions, as the core does."""

import json
from collections import namedtuple
from dataclasses import make_dataclass
from datetime import UTC, date, datetime, time
from decimal import Decimal

import pytest

from millrace import Environment, application
from millrace.application import Failed


def ask(function, calls, types, offer=Environment.scalar_function):
    app = application(lambda env, _: offer(env, "mine", function))
    [operator] = json.loads(app.build('{"args": {}, "parallelism": 1, "edition": 2027}'))["operators"]
    batch = {"arguments": [value for call in calls for value in call], "count": len(calls), "types": types}
    reply = app.call(operator["sqlFunction"], json.dumps(batch))
    return [json.loads(line) for line in reply.split("\n")]


@pytest.mark.parametrize(
    ("kind", "sent", "value"),
    [
        ("BIGINT", 2**53 + 1, 2**53 + 1),
        ("DOUBLE", "-Infinity", float("-inf")),
        ("DOUBLE", -0.0, -0.0),
        ("DECIMAL", "123456789012345678901234567890123456.70", Decimal("123456789012345678901234567890123456.70")),
        ("BYTES", [0, 255], b"\0\xff"),
        ("TIME", "08:00:01", time(8, 0, 1)),
        ("TIMESTAMP", "2026-01-31T08:00:00.000001+00:00", datetime(2026, 1, 31, 8, 0, 0, 1, UTC)),
        ("TIMESTAMP_NANOS", "2026-01-31T08:00:00.000000001", "2026-01-31T08:00:00.000000001"),
        (["MAP", "BOOLEAN", ["ARRAY", "DATE"]], {"false": ["2026-01-31", None]}, {False: [date(2026, 1, 31), None]}),
        (["MAP", "STRING", ["ARRAY", "STRING"]], {"\ufdd0": ["float", "1"]}, {"\ufdd0": ["float", "1"]}),
        (["ROW", [["a", "DECIMAL"]]], {"a": "1.0"}, {"a": Decimal("1.0")}),
    ],
)
def test_values_arrive_and_return_exactly(kind, sent, value):
    assert ask(lambda got: (repr(got), got), [[sent], [None]], [kind]) == [[repr(value), sent], ["None", None]]


def test_a_table_has_each_row_as_it_was_yielded():
    def rows():
        row = [1]
        yield row
        row[0] = 2
        yield from (row, namedtuple("Row", "n")(3), make_dataclass("Row", ["n"])(4))

    assert ask(rows, [[]], [], Environment.table_function) == [[[1], [2], {"n": 3}, {"n": 4}]]


def test_each_call_of_a_batch_has_its_own_arguments_and_result():
    reused = []

    def pair(text, number):
        reused[:] = text, number
        return reused

    calls = [["a\nb", 1.5], [None, 2.5], ["c", None]]
    assert ask(pair, calls, ["STRING", "DOUBLE"]) == calls
    assert ask(lambda: 7, [[], []], []) == [7, 7]


@pytest.mark.parametrize(
    ("function", "kind", "good", "bad"),
    [(lambda n: next(iter(range(n))), "INT", 1, -7), (str, "DATE", "2026-01-31", "0000-01-31")],
)
def test_a_failure_shows_the_arguments_of_its_call(function, kind, good, bad):
    with pytest.raises(Failed, match=f"arguments.*{bad}"):
        ask(function, [[good], [bad], [good]], [kind])


@pytest.mark.parametrize(
    ("function", "reason"),
    [(lambda: 1 // 0, "by zero"), (lambda: [{1}], "for a set"), (lambda: "ab", "not a str"), (lambda: [{None: 1}], "None")],
)
def test_a_failure_names_the_function(function, reason):
    with pytest.raises(Failed, match=f"(?s){reason}.*SQL function mine"):
        ask(function, [[]], [], Environment.table_function)
