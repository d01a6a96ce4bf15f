"""Functions that lack a ``return``, or return a tuple in place of records."""

from datetime import timedelta

import pytest
from test_editions import PLACES, in_window
from test_mistakes import rows

from millrace.results import returning
from millrace.values import JSON


def forgetful(*arguments):
    if not arguments:
        return
    sorted([], key=lambda item: item)


def timed(ones):
    return ones.timestamps(int).key_by()


@pytest.mark.parametrize(
    "build",
    [
        lambda ones: ones.map(forgetful),
        lambda ones: ones.connect(ones).map(str, forgetful),
        lambda ones: ones.key_by().fold(forgetful),
        lambda ones: in_window(ones).fold(forgetful),
        lambda ones: in_window(ones).join(timed(ones), forgetful),
        lambda ones: timed(ones).interval_join(timed(ones), timedelta(), timedelta(), forgetful),
    ],
)
def test_a_missing_return_is_an_error_or_a_warning(build, capsys):
    assert "null" in "".join(rows(build, [1, 1], edition=2026))
    assert capsys.readouterr().err.count("never returns a value") == 1

    with pytest.raises(RuntimeError, match=r"never returns a value"):
        rows(build, edition=2027)


def test_a_function_that_may_return_a_value_is_not_wrapped():
    def optional(record):
        return record or None

    def constant(_):
        return 0

    for function in (optional, constant, lambda _: None, str, {}.get):
        assert returning(function, JSON) is function


@pytest.mark.parametrize("place", ["process", "keyed", "timer", "window"])
def test_a_returned_pair_is_an_error_or_a_warning(place, capsys):
    def build(ones):
        return PLACES[place](ones, lambda *_: ("a", 1))

    assert set(rows(build, [1, 1], edition=2026)) == {'"a"', "1"}
    assert capsys.readouterr().err.count("returned a tuple") == 1

    with pytest.raises(RuntimeError, match="returned a tuple"):
        rows(build, edition=2027)


@pytest.mark.parametrize(("place", "result", "warnings"), [("keyed", (1, 2), 1), ("keyed", (1,), 0), ("flat_map", ("a", 1), 0)])
def test_a_tuple_may_hold_records(place, result, warnings, capsys):
    assert len(rows(lambda ones: PLACES[place](ones, lambda *_: result), [1, 1], edition=2027)) == 2 * len(result)
    assert capsys.readouterr().err.count("returned a tuple") == warnings


def test_an_earlier_warning_does_not_hide_an_error():
    with pytest.raises(RuntimeError, match="returned a tuple"):
        rows(lambda records: records.process(lambda record, _: (record, 1)), [1, "a"], edition=2027)
