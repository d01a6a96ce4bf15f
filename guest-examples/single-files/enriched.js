// A join with the latest value
//
// Adds the customer's current city to each order. The two functions of a connected operator share the key's state. The
// streams are not read in any particular order, so an order waits in a list until its customer is known.

import { application, states, streams } from "millrace";

const waiting = states.list("waiting");

function onOrder(order, context) {
  if (context.state === undefined) context.use(waiting).push(order);
  else context.emit({ ...order, city: context.state.city });
}

function onCustomer(customer, context) {
  context.state = customer;
  for (const order of context.use(waiting)) context.emit({ ...order, city: customer.city });
  context.use(waiting).clear();
}

export const functions = application((env) => {
  const orders = env.read(streams.json("orders"), { uid: "orders" }).keyBy((order) => order.customer);
  const customers = env.read(streams.json("customers"), { uid: "customers" }).keyBy((customer) => customer.id);
  orders
    .connect(customers)
    .process(onOrder, onCustomer, { states: [waiting], uid: "join" })
    .write(streams.json("enriched"), { uid: "enriched" });
});
