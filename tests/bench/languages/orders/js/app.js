// The job in Millrace's JavaScript.

import { application, files, windows } from "millrace";
import { add, linesOf, loop, newProfile, saleOf } from "./plain.mjs";

function sell(line, context) {
  context.state ??= newProfile();
  context.emit(saleOf(context.state, line));
}

export const functions = application((env, args) => {
  const orders = env.read(files.json(args.inputs), { uid: "orders" });
  const rows = args.has("loop")
    ? orders.flatMap(loop())
    : orders
        .timestamps((order) => Date.parse(order.placed), { outOfOrder: "5 s" })
        .filter((order) => order.status !== "cancelled")
        .flatMap(linesOf)
        .keyBy((line) => line.customer)
        .process(sell, { uid: "profiles" })
        .keyBy((sale) => sale.group)
        .window(windows.tumbling("1 min"))
        .fold(add, { uid: "totals" })
        .map(([group, totals, window]) => ({ group, start: window.start, ...totals }));
  rows.write(files.writeJson(args.output), { uid: "rows" });
});
