// A join by time
//
// Pairs each order with the payments that follow it within 15 minutes. Both inputs need timestamps and the same keys. To pair
// the records of one window instead, write `orders.window(…).join(payments, pair)`, or `coGroup` for an outer join.

import { application, streams } from "millrace";

function byOrder(env, name) {
  return env
    .read(streams.json(name), { uid: name })
    .timestamps((event) => event.at, { outOfOrder: "5 s", idleAfter: "1 min" })
    .keyBy((event) => event.order);
}

function pair(order, payment) {
  return { order: order.order, waited_ms: payment.at - order.at };
}

export const functions = application((env) => {
  byOrder(env, "orders")
    .intervalJoin(byOrder(env, "payments"), [0, "15 min"], pair, { uid: "join" })
    .write(streams.json("paid"), { uid: "paid" });
});
