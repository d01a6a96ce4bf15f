"""The windows that group the records of a key."""

import math
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from numbers import Integral, Real
from typing import Any, Literal, NamedTuple, TypeAlias

Clock: TypeAlias = Literal["event", "processing"]

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_MILLISECOND = timedelta(milliseconds=1)


class TimeWindow(NamedTuple):
    """A window of time, in milliseconds since 1970. ``end`` is exclusive."""

    start: int
    end: int


@dataclass(frozen=True)
class Windows:
    """Describes how the records of a key are grouped in windows."""

    plan: dict[str, Any]
    trigger: dict[str, Any] | None = None
    gap: Callable[[Any], timedelta] | None = None


def time_ms(time: float | datetime) -> int:
    """Converts a time to milliseconds since 1970. It rounds down, so that a time stays in its window."""
    if type(time) is int:
        found = time
    elif not isinstance(time, datetime):
        found = math.floor(time) if isinstance(time, Real | Decimal) and not isinstance(time, Integral) else int(time)
    elif time.utcoffset() is None:
        found = int(time.replace(microsecond=0).timestamp()) * 1000 + time.microsecond // 1000
    else:
        found = (time - _EPOCH) // _MILLISECOND
    if not -(2**63) <= found < 2**63:
        raise ValueError(f"a time has to be milliseconds since 1970, but is {time!r}")
    return found


def milliseconds(span: timedelta) -> int:
    """Converts a span of time to milliseconds, and rounds down."""
    if not isinstance(span, timedelta):
        raise TypeError(f"a duration has to be a timedelta, but is {span!r}")
    return span // _MILLISECOND


def length_ms(span: timedelta) -> int:
    """Converts a span of time that must not be negative."""
    if milliseconds(span) < 0:
        raise ValueError(f"a duration is negative: {span!r}")
    return milliseconds(span)


def gap_ms(span: timedelta) -> int:
    """Converts the gap of a session."""
    if (found := milliseconds(span)) <= 0:
        raise ValueError(f"the gap of a session has to be at least a millisecond, but is {span!r}")
    return found


def positive(number: int) -> int:
    """Returns a number of records or subtasks, if it is one."""
    if type(number) is not int or not 0 < number < 2**32:
        raise ValueError(f"a count has to be a whole number above 0, but is {number!r}")
    return number


def is_processing_time(clock: Clock) -> bool:
    """Returns whether a clock is the wall clock."""
    if clock not in ("event", "processing"):
        raise ValueError(f'a clock is "event" or "processing", not {clock!r}')
    return clock == "processing"


def end_of_input() -> Windows:
    """Groups all records of a key until the end of the input. With a trigger, this is Flink's global window."""
    return Windows({"endOfInput": {}})


def count(size: int, slide: int | None = None) -> Windows:
    """Groups the records of a key by their number: Flink's ``countWindow``.

    Without ``slide``, an incomplete window emits nothing. With it, the last ``size`` records are emitted after every
    ``slide`` records, also while there are fewer.
    """
    if slide is not None:
        return Windows({"count": {"size": positive(size), "slide": positive(slide)}})
    return Windows({"endOfInput": {}}, {"fires": {"count": positive(size)}, "purges": True})


def tumbling(size: timedelta, *, offset: timedelta = timedelta(), clock: Clock = "event") -> Windows:
    """Groups records in windows of equal size that do not overlap."""
    return Windows({"tumbling": {"sizeMs": length_ms(size), **_common(offset, clock)}})


def sliding(size: timedelta, slide: timedelta, *, offset: timedelta = timedelta(), clock: Clock = "event") -> Windows:
    """Groups records in windows of equal size. A new window starts every ``slide``."""
    return Windows({"sliding": {"sizeMs": length_ms(size), "slideMs": length_ms(slide), **_common(offset, clock)}})


def session(gap: timedelta | Callable[[Any], timedelta], *, clock: Clock = "event") -> Windows:
    """Groups records in windows that end after ``gap`` without records. A function returns the gap for each record."""
    if callable(gap):
        return Windows({"session": {"gapMs": 0, "processingTime": is_processing_time(clock)}}, gap=gap)
    return Windows({"session": {"gapMs": length_ms(gap), "processingTime": is_processing_time(clock)}})


def _common(offset: timedelta, clock: Clock) -> dict[str, Any]:
    return {"offsetMs": milliseconds(offset), "processingTime": is_processing_time(clock)}
