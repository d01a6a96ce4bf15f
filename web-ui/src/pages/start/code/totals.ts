// Keeps a running total for each item.
import { application, type KeyedContext, streams } from "millrace";

type Order = { item: string; amount: number };
type Total = { item: string; total: number };

function add(order: Order, context: KeyedContext<string, Total, number>) {
  // Each key has its own state, which survives failures and new versions.
  context.state = (context.state ?? 0) + order.amount;
  context.emit({ item: context.key, total: context.state });
}

export const functions = application((env) => {
  env
    .read(streams.json<Order>("starter-in"), { uid: "input" })
    .keyBy((order) => order.item)
    .process(add, { uid: "total" })
    .write(streams.json("starter-out"), { uid: "output" });
});
