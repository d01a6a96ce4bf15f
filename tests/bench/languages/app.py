"""Counts generated numbers by their last three digits, or with `--entries` in one map state of that size."""

from collections.abc import Iterator
from typing import Any

from millrace import Args, Environment, MapState, application, native

COUNTS = MapState[int, int]("counts")


@application
def numbers(env: Environment, args: Args) -> None:
    numbers = env.read(native("datagen", rows=int(args.get("rows")), rows_per_second=int(args.get("rate"))))
    entries = int(args.get("entries"))

    def update(number: str, context: Any) -> Iterator[int]:
        counts, entry = context[COUNTS], int(number) % entries
        counts[entry] = count = counts.get(entry, 0) + 1
        yield count

    if entries:
        numbers.key_by(lambda _: "all").process(update, states=[COUNTS]).write(native("discard", "json"))
    else:
        endings = numbers.map(lambda number: number[-3:])
        endings.key_by().fold(lambda count, _: (count or 0) + 1).write(native("discard", "json"))
