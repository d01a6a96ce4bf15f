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


def milliseconds(span: timedelta) -> int:
    """Converts a span of time to milliseconds."""
    return round(span / timedelta(milliseconds=1))


def end_of_input() -> Windows:
    """Groups all records of a key until the end of the input."""
    return Windows({"endOfInput": {}})


def tumbling(size: timedelta, *, offset: timedelta = timedelta(), clock: Clock = "event") -> Windows:
    """Groups records in windows of equal size that do not overlap."""
    return Windows({"tumbling": {"sizeMs": milliseconds(size), **_common(offset, clock)}})


def sliding(size: timedelta, slide: timedelta, *, offset: timedelta = timedelta(), clock: Clock = "event") -> Windows:
    """Groups records in windows of equal size. A new window starts every ``slide``."""
    return Windows({"sliding": {"sizeMs": milliseconds(size), "slideMs": milliseconds(slide), **_common(offset, clock)}})


def session(gap: timedelta, *, clock: Clock = "event") -> Windows:
    """Groups records in windows that end after ``gap`` without records."""
    return Windows({"session": {"gapMs": milliseconds(gap), "processingTime": clock == "processing"}})


def _common(offset: timedelta, clock: Clock) -> dict[str, Any]:
    return {"offsetMs": milliseconds(offset), "processingTime": clock == "processing"}
