"""A join with the latest value

Adds the customer's current city to each order. The two functions of a connected operator share the key's state. The
streams are not read in any particular order, so an order waits in a list until its customer is known.
"""

from millrace import ListState, application, streams

WAITING = ListState("waiting")


def on_order(order, context):
    if context.state is None:
        context[WAITING].append(order)
    else:
        yield {**order, "city": context.state["city"]}


def on_customer(customer, context):
    context.state = customer
    for order in context[WAITING]:
        yield {**order, "city": customer["city"]}
    context[WAITING].clear()


@application
def enriched(env, args):
    orders = env.read(streams.json("orders"), uid="orders").key_by(lambda order: order["customer"])
    customers = env.read(streams.json("customers"), uid="customers").key_by(lambda customer: customer["id"])
    joined = orders.connect(customers).process(on_order, on_customer, states=[WAITING], uid="join")
    joined.write(streams.json("enriched"), uid="enriched")
