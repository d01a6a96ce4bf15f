"""Makes local time follow the variable ``TZ``, as it does with glibc. The component's C library knows only UTC.

``datetime`` and ``time`` stay as they are, and call the ``localtime_r`` of ``sdk/python/native``, which asks this module.
The rules are those of ``zoneinfo``.
"""

import io
import os
import re
import struct
import time
from datetime import UTC, datetime
from functools import partial
from typing import Any
from zoneinfo import ZoneInfo

import millrace_native

FOLDER = "/usr/share/zoneinfo"

_UTC_NAMES = {"", "UTC", "/etc/localtime"}

_DAY_SECONDS = 86_400
_HOUR_SECONDS = 3_600
_YEAR_SECONDS = 365 * _DAY_SECONDS + 6 * _HOUR_SECONDS

# The times that `datetime` can represent in every zone. Those outside get the offset of the nearest.
_SECONDS_MIN = int(datetime(1, 1, 3, tzinfo=UTC).timestamp())
_SECONDS_MAX = int(datetime(9999, 12, 29, tzinfo=UTC).timestamp())

# How glibc's `mktime` searches for summer or standard time: in steps of nearly a week, up to seven years away.
_SEARCH_STEP_SECONDS = 601_200
_SEARCH_SECONDS_MAX = 229_222_800

_utc_mktime = time.mktime

zone: ZoneInfo | None = None
"""The local time zone. ``None`` stands for UTC."""


def tzset() -> None:
    """Reads ``TZ``. Unlike glibc, raises an error for an unknown zone instead of using UTC."""
    global zone
    zone = _parse(os.environ.get("TZ", ""))
    millrace_native.set_time_zone(None if zone is None else partial(_rule_at, zone))

    # CPython takes its constants from January and July. In the south, the summer is in January.
    new_year = time.time() // _YEAR_SECONDS * _YEAR_SECONDS
    seasons = [time.localtime(new_year), time.localtime(new_year + _YEAR_SECONDS // 2)]
    winter, summer = sorted(seasons, key=lambda season: season.tm_gmtoff)
    vars(time).update(
        timezone=-winter.tm_gmtoff,
        altzone=-summer.tm_gmtoff,
        daylight=int(winter.tm_gmtoff != summer.tm_gmtoff),
        tzname=(winter.tm_zone, summer.tm_zone),
    )


def _parse(value: str) -> ZoneInfo | None:
    name = value.removeprefix(":")
    if name in _UTC_NAMES:
        return None

    path = os.path.join(FOLDER, name)
    try:
        with open(path, "rb") if os.path.isfile(path) else _file_with_rule(name) as file:
            return ZoneInfo.from_file(file)
    except ValueError:
        raise ValueError(
            f"the environment variable TZ is {value!r}, which is not a time zone: use a name such as Europe/Berlin, or a "
            "POSIX rule such as CET-1CEST,M3.5.0,M10.5.0/3"
        ) from None


def _file_with_rule(rule: str) -> io.BytesIO:
    """Returns a TZif file (RFC 8536) that has no transitions, so that its POSIX rule applies to all times."""
    header_without_data = struct.pack("4sc39x", b"TZif", b"2")
    return io.BytesIO(2 * header_without_data + f"\n{_with_corrected_days(rule)}\n".encode())


def _with_corrected_days(rule: str) -> str:
    """Works around ``zoneinfo``, which counts a rule's plain days from 1 instead of 0, and takes ``J59`` for a leap day."""
    from_one = re.sub(r",(\d+)", lambda day: f",{int(day[1]) + 1}", rule)
    return from_one.replace(",J59", ",59")


def _rule_at(rules: ZoneInfo, seconds: int) -> tuple[int, bool, bytes]:
    """Returns the offset in seconds, whether it is summer time, and the abbreviation."""
    moment: Any = datetime.fromtimestamp(min(max(seconds, _SECONDS_MIN), _SECONDS_MAX), rules)
    return int(moment.utcoffset().total_seconds()), bool(moment.dst()), moment.tzname().encode()


def mktime(moment: Any, /) -> float:
    """Converts a local time to seconds since 1970. Its ``tm_isdst`` chooses between summer and standard time."""
    wall_seconds = _utc_mktime(moment)
    if zone is None:
        return wall_seconds

    # A time that is repeated or skipped gets the offset from before the change.
    wall = datetime.fromtimestamp(min(max(wall_seconds, _SECONDS_MIN), _SECONDS_MAX), UTC)
    earlier, later = (wall.replace(tzinfo=zone, fold=fold) for fold in (0, 1))
    is_dst = moment[8]
    matching = [local for local in (earlier, later) if is_dst < 0 or bool(local.dst()) == bool(is_dst)]
    if matching:
        return wall_seconds + (matching[0] - wall).total_seconds()

    return wall_seconds - _nearest_offset(zone, int(earlier.timestamp()), wants_dst=bool(is_dst))


def _nearest_offset(rules: ZoneInfo, seconds: int, *, wants_dst: bool) -> int:
    """Returns the offset of the nearest summer time or standard time, for a time that has the other kind."""
    for distance in range(_SEARCH_STEP_SECONDS, _SEARCH_SECONDS_MAX, _SEARCH_STEP_SECONDS):
        for other in (seconds - distance, seconds + distance):
            offset, is_dst, _ = _rule_at(rules, other)
            if is_dst == wants_dst:
                return offset

    offset, _, _ = _rule_at(rules, seconds)
    return offset + _HOUR_SECONDS if wants_dst else offset - _HOUR_SECONDS


def install() -> None:
    """Adds ``time.tzset``, and replaces ``time.mktime``."""
    vars(time).update(tzset=tzset, mktime=mktime)
