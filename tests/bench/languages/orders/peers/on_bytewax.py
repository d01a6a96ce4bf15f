"""The job on Bytewax, with one worker and without recovery. Usage: on_bytewax.py INPUT OUTPUT"""

import json
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

import bytewax.operators as op
from bytewax.connectors.files import FileSink, FileSource
from bytewax.dataflow import Dataflow
from bytewax.operators.windowing import EventClock, TumblingWindower, fold_window
from bytewax.testing import run_main

sys.path.insert(0, str(Path(__file__).parents[1] / "python"))
from plain import WINDOW_MS, Record, add, lines_of, new_profile, sale_of

Timed = tuple[datetime, Record]
EPOCH = datetime.fromtimestamp(0, UTC)
DELAY = timedelta(seconds=5)


def timed_lines(order: Record) -> list[Timed]:
    placed = datetime.fromisoformat(order["placed"])
    return [(placed, line) for line in lines_of(order)]


def sell(profile: Record | None, timed: Timed) -> tuple[Record, Timed]:
    placed, line = timed
    profile = profile or new_profile()
    return profile, (placed, sale_of(profile, line))


def by_group(keyed: tuple[str, Timed]) -> tuple[str, Timed]:
    _customer, timed = keyed
    return timed[1]["group"], timed


def add_timed(totals: Record, timed: Timed) -> Record:
    return add(totals, timed[1])


def merge(_one: Record, _other: Record) -> Record:
    raise AssertionError("tumbling windows do not merge")


def row(folded: tuple[str, tuple[int, Record]]) -> tuple[str, str]:
    group, (minute, totals) = folded
    return group, json.dumps({"group": group, "start": minute * WINDOW_MS, **totals})


def main(source: str, target: str) -> None:
    flow = Dataflow("orders")
    orders = op.map("parse", op.input("orders", flow, FileSource(source)), json.loads)
    orders = op.filter("not_cancelled", orders, lambda order: order["status"] != "cancelled")
    lines = op.key_on("by_customer", op.flat_map("lines", orders, timed_lines), lambda timed: timed[1]["customer"])
    sales = op.map("by_group", op.stateful_map("profiles", lines, sell), by_group)

    # By default, the watermark also follows the wall clock, so that a stalled machine would drop events.
    clock = EventClock[Timed](lambda timed: timed[0], DELAY, lambda: EPOCH, lambda _: None)
    minutes = TumblingWindower(timedelta(minutes=1), EPOCH)
    totals = fold_window("totals", sales, clock, minutes, dict, add_timed, merge, ordered=False)
    op.output("rows", op.map("row", totals.down, row), FileSink(Path(target)))
    run_main(flow)


if __name__ == "__main__":
    main(*sys.argv[1:])
