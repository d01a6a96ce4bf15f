"""Triggers, which make a window emit its result at other times than its end."""

from dataclasses import dataclass
from datetime import timedelta
from typing import Any

from millrace.windows import Clock, is_processing_time, length_ms, positive


@dataclass(frozen=True)
class Trigger:
    """Describes when a window emits. With ``purge``, the window drops its contents each time."""

    plan: dict[str, Any]


def count(records: int, *, purge: bool = False) -> Trigger:
    """Emits each time the count is reached, and not at the window's end: Flink's ``CountTrigger``."""
    return Trigger({"fires": {"count": positive(records)}, "purges": bool(purge)})


def every(span: timedelta, *, clock: Clock = "event", purge: bool = False) -> Trigger:
    """Emits at every multiple of a span of time: Flink's continuous triggers."""
    return Trigger(
        {"fires": {"processingTime" if is_processing_time(clock) else "eventTime": length_ms(span)}, "purges": bool(purge)}
    )
