"""The job in Millrace's Python."""

from collections.abc import Iterator
from datetime import timedelta

from millrace import Args, Environment, KeyedContext, application, files, windows
from plain import Loop, Record, add, lines_of, new_profile, placed_ms, sale_of


def sell(line: Record, context: KeyedContext) -> Iterator[Record]:
    profile = context.state or new_profile()
    sale = sale_of(profile, line)
    context.state = profile
    yield sale


@application
def orders(env: Environment, args: Args) -> None:
    placed = env.read(files.json(args.inputs), uid="orders")
    if args.has("loop"):
        rows = placed.flat_map(Loop().feed)
    else:
        rows = (
            placed.timestamps(placed_ms, out_of_order=timedelta(seconds=5))
            .filter(lambda order: order["status"] != "cancelled")
            .flat_map(lines_of)
            .key_by(lambda line: line["customer"])
            .process(sell, uid="profiles")
            .key_by(lambda sale: sale["group"])
            .window(windows.tumbling(timedelta(minutes=1)))
            .fold(add, uid="totals")
            .map(lambda folded: {"group": folded[0], "start": folded[2].start, **folded[1]})
        )
    rows.write(files.write_json(args.output), uid="rows")
