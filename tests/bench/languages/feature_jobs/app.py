"""Small jobs that each use one feature. `--feature` selects the job, and app.js has the same ones."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

from millrace import (
    Args,
    BroadcastState,
    Context,
    Environment,
    KeyedContext,
    KeyedStream,
    ListState,
    MapState,
    Stream,
    TimeWindow,
    application,
    files,
    native,
    windows,
)

Record = dict[str, Any]
Rows = Stream[Record]

COLUMNS = ["id", "ts", "user", "kind", "section", "cents"]
BASKET_SIZE = 10
RECENT_EVENTS = 5
LARGE_CENTS = 45_000
REMINDER_MS = 30_000

SECTIONS = MapState[str, int]("sections")
TOTALS = MapState[str, Record]("totals")
BASKET = ListState[Record]("basket")
CENTS = MapState[int, int]("cents")
PENDING = MapState[int, int]("pending")
RECENT = ListState[int]("recent")
LIMITS = BroadcastState[str, int]("limits")


@dataclass
class Event:
    id: int
    ts: int
    user: str
    kind: str
    section: str
    cents: int


@dataclass
class Counted:
    user: str
    n: int


def by_user(events: Rows) -> KeyedStream[str, Record]:
    return events.key_by(lambda event: event["user"])


def in_time(events: Rows) -> Rows:
    return events.timestamps(lambda event: event["ts"], out_of_order=timedelta(seconds=1))


def of_kind(events: Rows, kind: str) -> KeyedStream[str, Record]:
    return by_user(events.filter(lambda event: event["kind"] == kind))


def count_event(event: Record, context: KeyedContext) -> Iterator[Record]:
    context.state = n = (context.state or 0) + 1
    yield {"user": event["user"], "n": n}


def count(events: Rows) -> Rows:
    return by_user(events).process(count_event, uid="count")


def count_section(event: Record, context: KeyedContext) -> Iterator[Record]:
    seen = context.state or {}
    seen[event["section"]] = n = seen.get(event["section"], 0) + 1
    context.state = seen
    yield {"user": event["user"], "n": n}


def small_dict(events: Rows) -> Rows:
    return by_user(events).process(count_section, uid="sections")


def small_dict_ttl(events: Rows) -> Rows:
    return by_user(events).process(count_section, ttl=timedelta(hours=1), uid="sections")


def count_user(event: Record, context: KeyedContext) -> Iterator[Record]:
    seen = context.state or {}
    seen[event["user"]] = n = seen.get(event["user"], 0) + 1
    context.state = seen
    yield {"user": event["user"], "n": n}


def large_dict(events: Rows) -> Rows:
    return events.key_by(lambda event: event["section"]).process(count_user, uid="users")


def large_dict_ttl(events: Rows) -> Rows:
    return events.key_by(lambda event: event["section"]).process(count_user, ttl=timedelta(hours=1), uid="users")


def map_state(events: Rows, sections: MapState[str, int] = SECTIONS) -> Rows:
    def update(event: Record, context: KeyedContext) -> Iterator[Record]:
        seen = context[sections]
        seen[event["section"]] = n = seen.get(event["section"], 0) + 1
        yield {"user": event["user"], "n": n}

    return by_user(events).process(update, states=[sections], uid="sections")


def map_state_ttl(events: Rows) -> Rows:
    return map_state(events, MapState("sections", timedelta(hours=1)))


def map_of_dicts(events: Rows) -> Rows:
    def update(event: Record, context: KeyedContext) -> Iterator[Record]:
        totals = context[TOTALS].setdefault(event["section"], {"n": 0, "cents": 0})
        totals["n"] += 1
        totals["cents"] += event["cents"]
        yield {"user": event["user"], "n": totals["n"]}

    return by_user(events).process(update, states=[TOTALS], uid="totals")


def map_size(events: Rows) -> Rows:
    def update(event: Record, context: KeyedContext) -> Iterator[Record]:
        users = context[SECTIONS]
        users[event["user"]] = event["ts"]
        yield {"user": event["user"], "n": len(users)}

    return events.key_by(lambda event: event["section"]).process(update, states=[SECTIONS], uid="users")


def list_state(events: Rows) -> Rows:
    def collect(event: Record, context: KeyedContext) -> Iterator[Record]:
        basket = context[BASKET]
        basket.append(event)
        if len(basket) == BASKET_SIZE:
            yield {"user": event["user"], "cents": sum(item["cents"] for item in basket)}
            basket.clear()

    return by_user(events).process(collect, states=[BASKET], uid="baskets")


def map_loop(events: Rows) -> Rows:
    def update(event: Record, context: KeyedContext) -> Iterator[Record]:
        cents = context[CENTS]
        cents[event["ts"]] = event["cents"]
        if len(cents) > RECENT_EVENTS:
            del cents[min(cents)]
        yield {"user": event["user"], "cents": sum(cents.values())}

    return by_user(events).process(update, states=[CENTS], uid="recent")


def list_replace(events: Rows) -> Rows:
    def update(event: Record, context: KeyedContext) -> Iterator[Record]:
        recent = [*context[RECENT], event["cents"]][-RECENT_EVENTS:]
        context[RECENT].replace(recent)
        yield {"user": event["user"], "cents": sum(recent)}

    return by_user(events).process(update, states=[RECENT], uid="recent")


def map_in_timer(events: Rows) -> Rows:
    def schedule(event: Record, context: KeyedContext) -> None:
        context[PENDING][event["ts"] + REMINDER_MS] = event["ts"]
        context.set_timer(event["ts"] + REMINDER_MS)

    def remind(context: KeyedContext, _clock: str) -> Iterator[Record]:
        assert context.timestamp
        yield {"user": context.key, "at": context[PENDING].pop(context.timestamp) + REMINDER_MS}

    return by_user(in_time(events)).process(schedule, on_timer=remind, states=[PENDING], uid="reminders")


def timers(events: Rows) -> Rows:
    def schedule(event: Record, context: KeyedContext) -> None:
        context.set_timer(event["ts"] + REMINDER_MS)

    def remind(context: KeyedContext, _clock: str) -> Iterator[Record]:
        yield {"user": context.key, "at": context.timestamp}

    return by_user(in_time(events)).process(schedule, on_timer=remind, uid="reminders")


def add_cents(total: int | None, event: Record) -> int:
    return (total or 0) + event["cents"]


def total_row(folded: tuple[str, int, Any]) -> Record:
    return {"user": folded[0], "start": folded[2].start, "cents": folded[1]}


def sessions(events: Rows) -> Rows:
    gaps = windows.session(timedelta(milliseconds=15_005))
    return by_user(in_time(events)).window(gaps).fold(add_cents, uid="sessions").map(total_row)


def sliding_process(events: Rows) -> Rows:
    def median(user: str, kept: list[Record], _context: Context, window: TimeWindow | None) -> Iterator[Record]:
        assert window
        cents = sorted(event["cents"] for event in kept)
        yield {"user": user, "start": window.start, "cents": cents[len(cents) // 2]}

    slides = windows.sliding(timedelta(minutes=5), timedelta(minutes=1))
    return by_user(in_time(events)).window(slides).process(median, uid="medians")


def sliding_fold(events: Rows) -> Rows:
    slides = windows.sliding(timedelta(hours=1), timedelta(minutes=1))
    by_section = in_time(events).key_by(lambda event: event["section"])
    return by_section.window(slides).fold(add_cents, uid="totals").map(total_row)


def sliding_merge(events: Rows) -> Rows:
    slides = windows.sliding(timedelta(hours=1), timedelta(minutes=1))
    by_section = in_time(events).key_by(lambda event: event["section"])
    return by_section.window(slides).fold(add_cents, merge=lambda one, other: one + other, uid="totals").map(total_row)


def pair_row(view: Record, buy: Record) -> Record:
    return {"view": view["id"], "buy": buy["id"]}


def interval_join(events: Rows) -> Rows:
    timed = in_time(events)
    return of_kind(timed, "view").interval_join(of_kind(timed, "buy"), timedelta(), timedelta(seconds=30), pair_row, uid="pairs")


def window_join(events: Rows) -> Rows:
    timed = in_time(events)
    views = of_kind(timed, "view").window(windows.tumbling(timedelta(seconds=30)))
    return views.join(of_kind(timed, "buy"), pair_row, uid="pairs")


def connected(events: Rows) -> Rows:
    def view(_event: Record, context: KeyedContext) -> None:
        context.state = (context.state or 0) + 1

    def buy(event: Record, context: KeyedContext) -> None:
        context.state = (context.state or 0) + event["cents"]

    def report(context: KeyedContext) -> Iterator[Record]:
        yield {"user": context.key, "n": context.state}

    return of_kind(events, "view").connect(of_kind(events, "buy")).process(view, buy, on_end=report, uid="scores")


def broadcast(events: Rows, limits: Rows) -> Rows:
    # Each limit equals the default, because the order of two streams is undefined.
    def check(event: Record, context: KeyedContext) -> Iterator[Record]:
        limit = context[LIMITS].get(event["section"], LARGE_CENTS)
        yield {"user": event["user"], "n": max(event["cents"] - limit, 0)}

    def set_limit(limit: Record, context: KeyedContext) -> None:
        context[LIMITS][limit["section"]] = limit["cents"]

    return by_user(events).connect_broadcast(limits).process(check, set_limit, states=[LIMITS], uid="limits")


def side_output(events: Rows, folder: str) -> Rows:
    def split(event: Record, context: KeyedContext) -> Iterator[Record]:
        context.state = n = (context.state or 0) + 1
        if event["kind"] == "buy":
            context.output("buys", {"buyer": event["user"], "n": n})
        else:
            yield {"user": event["user"], "n": n}

    rows = by_user(events).process(split, uid="count")
    rows.side_output("buys").write(files.write_json(folder), uid="buys")
    return rows


def classes(events: Rows) -> Stream[Counted]:
    def update(event: Event, context: KeyedContext) -> Iterator[Counted]:
        context.state = n = (context.state or 0) + 1
        yield Counted(event.user, n)

    return events.map(lambda fields: Event(**fields)).key_by(lambda event: event.user).process(update, uid="count")


JOBS: dict[str, Callable[[Rows], Stream[Any]]] = {
    job.__name__: job
    for job in (
        count,
        small_dict,
        small_dict_ttl,
        large_dict,
        large_dict_ttl,
        map_state,
        map_state_ttl,
        map_of_dicts,
        map_size,
        list_state,
        map_loop,
        list_replace,
        map_in_timer,
        timers,
        sessions,
        sliding_process,
        sliding_fold,
        sliding_merge,
        interval_join,
        window_join,
        connected,
        classes,
    )
}


@application
def features(env: Environment, args: Args) -> None:
    feature, source, target = args.get("feature"), args.get("source"), args.get("target")
    if feature == "stream":
        events = env.read(native("stream", "json", name=source, bounded=True), uid="events")
        count(events).write(native("stream", "json", name=target), uid="rows")
        return

    if feature == "csv":
        rows = count(env.read(files.csv(source, COLUMNS), uid="events"))
    elif feature == "broadcast":
        rows = broadcast(env.read(files.json(source), uid="events"), env.read(files.json(args.get("limits")), uid="rules"))
    elif feature == "side_output":
        rows = side_output(env.read(files.json(source), uid="events"), f"{target}/buys")
    else:
        rows = JOBS[feature](env.read(files.json(source), uid="events"))
    rows.write(files.write_json(f"{target}/rows"), uid="rows")
