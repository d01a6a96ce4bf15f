"""A function file

Keeps a total for each item. A file without an application is one function, named `handle`, `handler` or `lambda_handler`.
It gets each JSON event of `--from`, and its result goes to `--to`. It returns one record or `None`, or yields several.
`context.key` and `context.state` need `--key`. Timers, named states and side outputs need an application.

    millrace deploy totals totals.py --from stream:orders --key item --to stream:totals
"""


def handle(order, context):
    context.state = (context.state or 0) + order["amount"]
    return {"item": context.key, "total": context.state}
