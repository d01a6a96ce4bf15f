"""Uses local time in several zones. The results must be those of CPython with glibc."""

import logging
import os
import random
import time
from contextlib import contextmanager
from datetime import UTC, date, datetime, timedelta
from email.utils import formatdate
from zoneinfo import ZoneInfo

ZONES = [
    "America/New_York",
    ":Europe/Berlin",
    "/usr/share/zoneinfo/Asia/Kolkata",
    "Australia/Lord_Howe",
    "America/St_Johns",
    "CET-1CEST,M3.5.0,M10.5.0/3",
    "AAA3BBB,69,300",
    "AAA3BBB,J59,J300",
    "<+0545>-5:45",
    "UTC+3",
]

# The days on which one of these zones changes its clocks.
CHANGES = [(2024, 2, 28), (2024, 3, 10), (2024, 3, 31), (2024, 4, 7), (2024, 10, 6), (2024, 10, 27), (2024, 11, 3)]


@contextmanager
def local_zone(name):
    before = os.environ.get("TZ")
    os.environ["TZ"] = name
    try:
        time.tzset()
        yield
    finally:
        del os.environ["TZ"]
        if before is not None:
            os.environ["TZ"] = before
        time.tzset()


def describe_instant(seconds):
    local, moment = time.localtime(seconds), datetime.fromtimestamp(seconds)
    record = logging.makeLogRecord({"created": seconds, "msecs": 0})
    return [
        (*local, local.tm_zone, local.tm_gmtoff),
        (moment.isoformat(), moment.fold, moment.timestamp(), str(date.fromtimestamp(seconds))),
        datetime.fromtimestamp(seconds, UTC).astimezone().strftime("%c %Z %z"),
        (time.strftime("%F %T %Z %z %s", local), time.strftime("%Z", tuple(local))),
        (time.ctime(seconds), time.mktime(local), formatdate(seconds, localtime=True)),
        logging.Formatter().formatTime(record),
    ]


def describe_wall_time(wall):
    folds = [wall.replace(fold=fold) for fold in (0, 1)]
    found = [[moment.timestamp() for moment in folds], [time.mktime((*wall.timetuple()[:8], is_dst)) for is_dst in (0, 1)]]

    # For a repeated time, glibc's choice depends on its previous call.
    if folds[0].timestamp() >= folds[1].timestamp():
        found += [time.mktime(wall.timetuple()), wall.strftime("%s")]
    return found


def describe_zone():
    seeded = random.Random(1)
    days = [datetime(*day) for day in CHANGES]
    walls = [day + timedelta(minutes=minutes) for day in days for minutes in range(45, 200, 30)]
    instants = [seeded.randrange(600_000_000, 4_000_000_000) for _ in range(20)]
    instants += [wall.replace(fold=1).timestamp() for wall in walls]

    now = datetime.now(UTC)
    assert abs(datetime.now().astimezone() - now) < timedelta(minutes=5)
    constants = time.tzname, time.timezone, time.altzone, time.daylight
    return [constants, *map(describe_instant, instants), *map(describe_wall_time, walls)]


def use_local_time(_url):
    found = [datetime.fromtimestamp(1_720_060_200, ZoneInfo("Europe/Berlin")).isoformat()]
    for name in ZONES:
        with local_zone(name):
            found.append(describe_zone())
    return found


def use_unknown_zone(_url):
    with local_zone("Europe/Berlim"):
        return time.tzname
