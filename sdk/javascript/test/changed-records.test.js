// Filters, timestamp functions and key selectors that change their records on a cluster, where that is only a warning.

import assert from "node:assert/strict";
import { test } from "node:test";

import { mayChangeRecord } from "../effects.js";
import { application, files } from "../index.js";

// The rare order comes after those that a cluster samples.
const USUAL = Array.from({ length: 150 }, (_, id) => ({ id, to: { country: "FR" } }));
const ORDERS = [...USUAL, { id: 150, to: {} }, "not an object"];
const COMPLETED = [...USUAL, { id: 150, to: { country: "DE" } }, "not an object"];

function complete(order) {
  if (order.to) order.to.country ??= "DE";
  return 1;
}

const same = (order) => order;

/** Runs the steps as a chain of a cluster. If the orders are emitted, a process function starts it. */
async function replyOf(steps, orders, areEmitted = false) {
  const job = application((env) => {
    let stream = env.read(files.json("in"));
    for (const [kind, function_] of steps) stream = stream[kind === "key" ? "keyBy" : kind](function_);
    env.read(files.json("in")).process((order, context) => context.emit(order));
  });
  const plan = JSON.parse(job.build('{"args":{},"parallelism":1,"edition":2027,"hasExactValues":true,"takesLines":true}'));

  const chain = { steps: steps.map(([kind], number) => [kind, number]), checks: false };
  const events = { cache: 0, keys: [], events: orders.map((order) => [null, order, null]) };
  const reply = areEmitted
    ? await job.call(plan.steps.at(-1).does.process.function, JSON.stringify({ ...chain, ...events }))
    : await job.call(plan.chain, JSON.stringify({ ...chain, records: orders }));

  const [{ from }, ...records] = reply.split("\n").map((line) => JSON.parse(line));
  return { from, records };
}

/** Returns the orders as the bridge passes them on after a chain. */
async function passedOn(steps, areEmitted) {
  const { from, records } = await replyOf(steps, ORDERS, areEmitted);
  return from.map((origin, row) => records[row] ?? ORDERS[origin]);
}

for (const areEmitted of [false, true]) {
  const origin = areEmitted ? "a process function" : "the bridge";

  test(`a filter's or timestamp function's change to a record from ${origin} is kept in any chain`, async () => {
    const changers = [["filter", complete], ["filter", async (order) => complete(order)], ["timestamps", complete]];
    for (const changer of changers) {
      for (const before of [[], [["map", same]]]) {
        for (const after of [[], [["map", same]], [["filter", Boolean]], [["filter", complete]], [["key", String]]]) {
          assert.deepEqual(await passedOn([...before, changer, ...after], areEmitted), COMPLETED);
        }
      }
    }
  });

  test(`a key selector's change to a record from ${origin} is lost in any chain`, async () => {
    for (const before of [[], [["map", same]], [["filter", (order) => same(order)]]]) {
      assert.deepEqual(await passedOn([...before, ["key", complete]], areEmitted), ORDERS);
    }
  });
}

test("a changed record keeps its row when others are dropped", async () => {
  assert.deepEqual(await passedOn([["filter", complete], ["filter", ({ id }) => id !== 0]]), COMPLETED.slice(1));
});

test("unchanged records keep the text that the bridge has", async () => {
  assert.deepEqual((await replyOf([["filter", complete]], COMPLETED)).records, []);
});

test("usual functions are known to only read", () => {
  const readers = [
    Boolean,
    (order) => order.kind !== "ping" && order.amount >= 5,
    (order) => Date.parse(order.placed),
    (order) => new Date(order.placed).getTime(),
    (order) => order.lines.some((line) => line.price > 0),
    ({ user, shop }) => `${user}/${shop}`,
    async (order) => ["DE", "FR"].includes(order.to?.country.toUpperCase()),
    function isLarge(order) {
      const { amount } = order;
      if (amount === undefined) return false;
      return Math.abs(amount) > (order.limit ?? 100);
    },
  ];
  for (const reader of readers) assert.equal(mayChangeRecord(reader), false, String(reader));
});

test("every way to change a record is suspected", () => {
  const changers = [
    complete,
    same.bind(null),
    (order) => complete(order),
    (order) => complete?.(order),
    (order) => [complete][0](order),
    (order) => complete`${order}`,
    (order) => order.lines.some(complete),
    (order) => order.lines.some((line) => complete(line)),
    (order) => order.tags.sort(),
    (order) => order.count++,
    (order) => (order.count >>= 1),
    (order) => delete order.id,
    (order) => Object.assign(order, { seen: true }),
    (order) => /'/.test(order.name) && (order.quote = "'"),
  ];
  for (const changer of changers) assert.equal(mayChangeRecord(changer), true, String(changer));
});
