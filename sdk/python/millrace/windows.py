"""The windows that group the records of a key."""

from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Literal, NamedTuple, TypeAlias

Clock: TypeAlias = Literal["event", "processing"]


class TimeWindow(NamedTuple):
    """A window of time, in milliseconds since 1970. ``end`` is exclusive."""

    start: int
    end: int


@dataclass(frozen=True)
class Windows:
    """Describes how the records of a key are grouped in windows."""

    plan: dict[str, Any]
    trigger: dict[str, Any] | None = None


def milliseconds(span: timedelta) -> int:
    """Converts a span of time to milliseconds."""
    if not isinstance(span, timedelta):
        raise TypeError(f"a span of time has to be a timedelta, but is {span!r}")
    return round(span / timedelta(milliseconds=1))


def length_ms(span: timedelta) -> int:
    """Converts a span of time that must not be negative."""
    if milliseconds(span) < 0:
        raise ValueError(f"a span of time is negative: {span!r}")
    return milliseconds(span)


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


def count(size: int) -> Windows:
    """Groups the records of a key by their number: Flink's ``countWindow``. An incomplete window emits nothing."""
    return Windows({"endOfInput": {}}, {"fires": {"count": positive(size)}, "purges": True})


def tumbling(size: timedelta, *, offset: timedelta = timedelta(), clock: Clock = "event") -> Windows:
    """Groups records in windows of equal size that do not overlap."""
    return Windows({"tumbling": {"sizeMs": length_ms(size), **_common(offset, clock)}})


def sliding(size: timedelta, slide: timedelta, *, offset: timedelta = timedelta(), clock: Clock = "event") -> Windows:
    """Groups records in windows of equal size. A new window starts every ``slide``."""
    return Windows({"sliding": {"sizeMs": length_ms(size), "slideMs": length_ms(slide), **_common(offset, clock)}})


def session(gap: timedelta, *, clock: Clock = "event") -> Windows:
    """Groups records in windows that end after ``gap`` without records."""
    return Windows({"session": {"gapMs": length_ms(gap), "processingTime": is_processing_time(clock)}})


def _common(offset: timedelta, clock: Clock) -> dict[str, Any]:
    return {"offsetMs": milliseconds(offset), "processingTime": is_processing_time(clock)}
