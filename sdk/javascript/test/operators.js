// The application of sdk/vectors/operators.json.

import { files, kafka, native, states, triggers, windows } from "../index.js";

const [ITEMS, SEEN, PRICES] = [states.map("items"), states.list("seen"), states.broadcast("prices")];

function remember(order, context) {
  context.use(SEEN).push(order);
  context.setTimer(10_000);
}

function stock(order, context) {
  const items = context.use(ITEMS);
  const count = (items.get(order.item) ?? 0) + order.count;
  if (count === 0) items.delete(order.item);
  else items.set(order.item, count);
  remember(order, context);
}

function showStock(context) {
  const counts = Array.from(context.use(ITEMS), (entry) => entry.join("=")).sort();
  context.emit(`${context.key} ${counts} ${Array.from(context.use(SEEN), (order) => order.item)}`);
}

function name(user, context) {
  context.state = user.name;
  context.setTimer(10_000);
}

function showTotal(context) {
  const costs = Array.from(context.use(SEEN), (order) => order.count * (context.use(PRICES).get(order.item) ?? 0));
  context.emit(`${context.key} ${costs.reduce(add)}`);
}

const showName = (context) => context.emit(`${context.state ?? "?"} ${context.use(SEEN).length}`);
const price = (row, context) => context.use(PRICES).set(row.item, row.price);
const add = (one, another) => one + another;
const total = (sum = 0, order) => sum + order.count;
const withWindow = ([user, sum, { start, end }]) => `${user} ${start} ${end} ${sum}`;
const withoutWindow = ([user, sum]) => `${user} ${sum}`;
const hop = ({ key, value, headers }) => ({
  headers: [...headers, ["hop", Uint8Array.of(0x32)]],
  key: key && key.toUpperCase(),
  value: value && { n: value.n + 1 },
});

export function describe(env, args) {
  const [orders, users, prices] = ["orders", "users", "prices"].map((source) => env.read(files.json(source), { name: source }));
  const keyed = orders.timestamps((order) => order.at, { outOfOrder: "10 s" }).keyBy((order) => order.user);
  const items = orders.rebalance().map((order) => order.item);
  const rows = {
    stock: keyed.process(stock, { onTimer: showStock, states: [ITEMS, SEEN] }),
    named: keyed.connect(users.keyBy((user) => user.id)).process(remember, name, { onTimer: showName, states: [SEEN] }),
    priced: keyed.connectBroadcast(prices).process(remember, price, { onTimer: showTotal, states: [SEEN, PRICES] }),
    both: orders.connect(users).map(
      (order) => `order ${order.item}`,
      (user) => `user ${user.name}`,
    ),
    shared: orders.connectBroadcast(prices).process((order, context) => context.emit(order.item), price, { states: [PRICES] }),
    pairs: keyed.window(windows.count(2)).fold(total).map(withoutWindow),
    early: keyed
      .window(windows.tumbling("10 s"), { trigger: triggers.count(2) })
      .fold(total)
      .map(withoutWindow),
    sessions: keyed.window(windows.session("1 s")).fold(total, { merge: add }).map(withWindow),
    sliding: keyed
      .window(windows.sliding("4 s", "2 s"))
      .fold(total, { merge: async (one, another) => one + another })
      .map(withWindow),
    spread: items,
  };
  if (args.has("lookups")) {
    rows.looked = items
      .lookup("http://shop/{}", { name: "looked" })
      .map(({ input, status, body }) => `${input} ${status} ${body}`);
  }
  for (const [sink, stream] of Object.entries(rows)) stream.write(files.writeLines("out"), { name: sink });
  const blobs = native("kafka", {}, "bytes");
  env
    .read(blobs, { name: "blobs" })
    .map((blob) => blob.reverse())
    .write(blobs, { name: "bytes" });
  env
    .read(kafka.records("broker:9092", "in", { value: "json" }), { name: "topic" })
    .map(hop)
    .write(kafka.writeRecords("broker:9092", "out", { value: "json" }), { name: "records" });
}
