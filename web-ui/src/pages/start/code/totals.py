"""Keeps a running total for each item."""

from millrace import application, streams


def add(order, context):
    # Each key has its own state, which survives failures and new versions.
    context.state = (context.state or 0) + order["amount"]
    yield {"item": context.key, "total": context.state}


@application
def totals(env, args):
    (
        env.read(streams.json("starter-in"), uid="input")
        .key_by(lambda order: order["item"])
        .process(add, uid="total")
        .write(streams.json("starter-out"), uid="output")
    )
