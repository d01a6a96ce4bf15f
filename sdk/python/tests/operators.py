"""The application of sdk/vectors/operators.json."""

from datetime import timedelta
from operator import add

from millrace import BroadcastState, ListState, MapState, files, kafka, native, triggers, windows

ITEMS, SEEN, PRICES = MapState("items"), ListState("seen"), BroadcastState("prices")
SECOND = timedelta(seconds=1)


def remember(order, context):
    context[SEEN].append(order)
    context.set_timer(10_000)


def stock(order, context):
    items = context[ITEMS]
    items[order["item"]] = items.get(order["item"], 0) + order["count"]
    if not items[order["item"]]:
        del items[order["item"]]
    remember(order, context)


def show_stock(context, _clock):
    counts = ",".join(f"{item}={count}" for item, count in sorted(context[ITEMS].items()))
    yield f"{context.key} {counts} {','.join(order['item'] for order in context[SEEN])}"


def name(user, context):
    context.state = user["name"]
    context.set_timer(10_000)


def show_name(context, _clock):
    yield f"{context.state or '?'} {len(context[SEEN])}"


def price(row, context):
    context[PRICES][row["item"]] = row["price"]


def show_total(context, _clock):
    yield f"{context.key} {sum(order['count'] * context[PRICES].get(order['item'], 0) for order in context[SEEN])}"


def total(state, order):
    return (state or 0) + order["count"]


def shown(folded):
    user, count, window = folded
    return f"{user} {window.start} {window.end} {count}"


def hop(record):
    key, value = record["key"], record["value"]
    return {"key": key and key.upper(), "value": value and {"n": value["n"] + 1}, "headers": [*record["headers"], ("hop", b"2")]}


def describe(env, args):
    def write(stream, name):
        stream.write(files.write_lines("out"), name=name)

    orders, users, prices = (env.read(files.json(name), name=name) for name in ("orders", "users", "prices"))
    keyed = orders.timestamps(lambda order: order["at"], out_of_order=10 * SECOND).key_by(lambda order: order["user"])
    write(keyed.process(stock, on_timer=show_stock, states=[ITEMS, SEEN]), "stock")
    named = keyed.connect(users.key_by(lambda user: user["id"]))
    write(named.process(remember, name, on_timer=show_name, states=[SEEN]), "named")
    write(keyed.connect_broadcast(prices).process(remember, price, on_timer=show_total, states=[SEEN, PRICES]), "priced")
    write(orders.connect(users).map(lambda order: f"order {order['item']}", lambda user: f"user {user['name']}"), "both")
    write(orders.connect_broadcast(prices).process(lambda order, _: [order["item"]], price, states=[PRICES]), "shared")
    write(keyed.window(windows.count(2)).fold(total).map(lambda row: f"{row[0]} {row[1]}"), "pairs")
    early = keyed.window(windows.tumbling(10 * SECOND), trigger=triggers.count(2))
    write(early.fold(total).map(lambda row: f"{row[0]} {row[1]}"), "early")
    write(keyed.window(windows.session(SECOND)).fold(total, merge=add).map(shown), "sessions")
    write(keyed.window(windows.sliding(4 * SECOND, 2 * SECOND)).fold(total, merge=add).map(shown), "sliding")
    items = orders.rebalance().map(lambda order: order["item"])
    write(items, "spread")
    env.read(native("kafka", "bytes"), name="blobs").map(lambda blob: blob[::-1]).write(native("kafka", "bytes"), name="bytes")
    records = env.read(kafka.records("broker:9092", "in", "json"), name="topic")
    records.map(hop).write(kafka.write_records("broker:9092", "out", "json"), name="records")
    if args.has("lookups"):
        answers = items.lookup("http://shop/{}", name="looked")
        write(answers.map(lambda answer: "{input} {status} {body}".format_map(answer)), "looked")
