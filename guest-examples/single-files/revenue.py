"""An application with a window

Sums up each shop's orders by the minute of their field `at`. A minute is emitted when the watermark passes its end, which
takes a later order. For windows that close by the wall clock, omit `timestamps` and pass `clock="processing"`.

    millrace deploy revenue revenue.py
"""

from datetime import timedelta

from millrace import application, streams, windows


def add(cents, order):
    return (cents or 0) + order["cents"]


def describe(result):
    shop, cents, window = result
    return {"shop": shop, "cents": cents, "start": window.start}


@application
def revenue(env, args):
    sums = (
        env.read(streams.json("orders"), uid="orders")
        .timestamps(lambda order: order["at"], out_of_order=timedelta(seconds=5))
        .key_by(lambda order: order["shop"])
        .window(windows.tumbling(timedelta(minutes=1)), late="too-late")
        .fold(add, uid="sums")
    )
    sums.map(describe).write(streams.json("revenue"), uid="revenue")
    sums.side_output("too-late").write(streams.json("late-orders"), uid="late-orders")
