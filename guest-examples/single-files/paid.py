"""A join by time

Pairs each order with the payments that follow it within 15 minutes. Both inputs need timestamps and the same keys. To pair
the records of one window instead, write `orders.window(…).join(payments, function)`, or `co_group` for an outer join.
"""

from datetime import timedelta

from millrace import application, streams


def by_order(env, name):
    return (
        env.read(streams.json(name), uid=name)
        .timestamps(lambda event: event["at"], out_of_order=timedelta(seconds=5), idle_after=timedelta(minutes=1))
        .key_by(lambda event: event["order"])
    )


def pair(order, payment):
    return {"order": order["order"], "waited_ms": payment["at"] - order["at"]}


@application
def paid(env, args):
    orders, payments = by_order(env, "orders"), by_order(env, "payments")
    pairs = orders.interval_join(payments, timedelta(0), timedelta(minutes=15), pair, uid="join")
    pairs.write(streams.json("paid"), uid="paid")
