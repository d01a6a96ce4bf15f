"""Sums up the numbers of each class by hundreds, once in windows and once with timers, a map state and a value state.

The other files of this folder are the same job. A number's timestamp is that many seconds, and the watermark lags by five
windows, so every savepoint has open windows and timers.
"""

from collections.abc import Iterator, Sequence
from datetime import timedelta
from typing import Any

from millrace import Args, Environment, KeyedContext, MapState, application, files, native, windows

WINDOW_MS = 100_000
HUNDREDS: MapState[int, dict[str, int]] = MapState("hundreds")


def add(state: Sequence[int] | None, number: int) -> tuple[int, int]:
    total, count = state or (0, 0)
    return total + number, count + 1


def describe(result: Sequence[Any]) -> str:
    (_, remainder), (total, count), (start, _) = result
    return f"window,{remainder},{start // WINDOW_MS},{total},{count}"


def on_number(number: int, context: KeyedContext) -> None:
    context.state = (context.state or 0) + 1
    hundreds, hundred = context[HUNDREDS], number // 100
    if hundred not in hundreds:
        context.set_timer((hundred + 1) * WINDOW_MS)
    total = hundreds.get(hundred, {"total": 0})["total"]
    hundreds[hundred] = {"total": total + number, "seen": context.state}


def on_timer(context: KeyedContext, clock: str) -> Iterator[str]:
    hundred = (context.timestamp or 0) // WINDOW_MS - 1
    entry = context[HUNDREDS].pop(hundred)
    yield f"timer,{context.key[1]},{hundred},{entry['total']},{entry['seen']}"


@application
def sums(env: Environment, args: Args) -> None:
    keyed = (
        env.read(native("datagen", rows=4000, rows_per_second=250), uid="numbers")
        .map(int)
        .timestamps(lambda number: number * 1000, out_of_order=timedelta(milliseconds=5 * WINDOW_MS))
        .key_by(lambda number: ("class", number % 10))
    )
    by_windows = keyed.window(windows.tumbling(timedelta(milliseconds=WINDOW_MS))).fold(add, uid="windows").map(describe)
    by_timers = keyed.process(on_number, on_timer=on_timer, states=[HUNDREDS], uid="timers")
    by_windows.union(by_timers).write(files.write_lines(args.output), uid="rows")
