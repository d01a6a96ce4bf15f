// An application with a window
//
// Sums up each shop's orders by the minute of their field `at`. A minute is emitted when the watermark passes its end, which
// takes a later order. For windows that close by the wall clock, omit `timestamps` and pass `{ clock: "processing" }`.
//
//     millrace deploy revenue revenue.js

import { application, streams, windows } from "millrace";

export const functions = application((env) => {
  const sums = env
    .read(streams.json("orders"), { uid: "orders" })
    .timestamps((order) => order.at, { outOfOrder: "5 s" })
    .keyBy((order) => order.shop)
    .window(windows.tumbling("1 min"), { late: "too-late" })
    .fold((cents, order) => (cents ?? 0) + order.cents, { uid: "sums" });

  sums
    .map(([shop, cents, window]) => ({ shop, cents, start: window.start }))
    .write(streams.json("revenue"), { uid: "revenue" });
  sums.sideOutput("too-late").write(streams.json("late-orders"), { uid: "late-orders" });
});
