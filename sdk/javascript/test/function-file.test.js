// Files that are only a function, and the other shorthands for a first job.

import assert from "node:assert/strict";
import { test } from "node:test";

import { applicationOf } from "../function-file.js";
import { application, native, streams } from "../index.js";
import { run, start } from "../testing.js";

const WIRING = ["--from", "stream:orders", "--to", "stream:totals"];
const BY_ITEM = [...WIRING, "--key", "item"];
const ORDERS = [
  { item: "tea", amount: 2 },
  { item: "mug", amount: 0 },
  { item: "tea", amount: 3 },
];

async function resultsOf(handle, args = WIRING, events = ORDERS) {
  const options = { args, inputs: { stream: { json: events } }, sinks: ["stream"], built: false, edition: 2027 };
  const rows = await run(applicationOf({ default: handle }), options);
  return rows.stream.map((row) => JSON.parse(row));
}

function planOf(job, flags = {}) {
  const args = Object.fromEntries(Object.entries(flags).map(([name, value]) => [name, [value]]));
  return job.build(JSON.stringify({ args, parallelism: 1, edition: 2027, hasExactValues: true, takesLines: true }));
}

function add(order, context) {
  context.state = (context.state ?? 0) + order.amount;
  return { [context.key]: context.state };
}

test("a function has a state for each key, also if it is async", async () => {
  const later = async (order, context) => add(await order, context);
  for (const handle of [add, later]) assert.deepEqual(await resultsOf(handle, BY_ITEM), [{ tea: 2 }, { mug: 0 }, { tea: 5 }]);
});

test("a key may be a nested field, or have a dot in its name", async () => {
  const events = [{ to: { city: "Oslo" } }, { "to.city": "Rome" }];
  assert.deepEqual(await resultsOf((_, { key }) => key, [...WIRING, "--key", "to.city"], events), ["Oslo", "Rome"]);
});

test("every result but undefined and null is one record", async () => {
  const events = [0, undefined, null, false, "", [1, 2], {}].map((value) => ({ value }));
  assert.deepEqual(await resultsOf(({ value }) => value, WIRING, events), [0, false, "", [1, 2], {}]);
});

test("a function may yield or emit several records", async () => {
  async function* yielding({ item, amount }) {
    if (amount > 0) yield* [item, amount];
  }
  function emitting({ item, amount }, context) {
    if (amount === 0) return undefined;
    context.emit(item);
    return amount;
  }
  for (const handle of [yielding, emitting]) assert.deepEqual(await resultsOf(handle), ["tea", 2, "tea", 3]);
});

test("an application wins over a function", () => {
  const functions = application(() => {});
  assert.equal(applicationOf({ functions, handle: add, default: add }), functions);
});

test("another flag shows an application with the same steps", async () => {
  const shorthand = applicationOf({ handle: add });
  for (const key of [{}, { key: "to.city" }]) {
    const flags = { from: "stream:orders", to: "stream:totals", ...key };
    let advice = "";
    assert.throws(
      () => planOf(shorthand, { ...flags, window: "1 min" }),
      (error) => (advice = error).includes("but not --window"),
    );

    const [code] = /^import .*^\}\);/ms.exec(advice);
    const source = `function handle() {}\n${code.replace("millrace", new URL("../index.js", import.meta.url))}`;
    const grown = applicationOf(await import(`data:text/javascript,${encodeURIComponent(source)}`));
    assert.deepEqual(JSON.parse(planOf(grown)).steps, JSON.parse(planOf(shorthand, flags)).steps);
  }
});

const callingBack = (order, _, callback) => callback(null, order);

const MISTAKES = {
  "a callback": [callingBack, WIRING, /no callback: remove its third parameter, and return the result/],
  "a BigInt in a calculation": [({ amount }) => BigInt(amount) / 1e6, WIRING, /read as BigInt.*Number\(value\)/],
  "an instance without toJSON": [() => ({ reply: new Response() }), WIRING, /an instance of Response cannot be a record/],
  "a missing flag": [add, WIRING.slice(0, 2), /--to is missing.*--from stream:NAME/],
  "another connector": [add, ["--from", "orders", ...WIRING.slice(2)], /--from has to be stream:NAME, but is 'orders'/],
  "an event without the key": [add, [...WIRING, "--key", "user"], /no field 'user', which --key names.*The record: \{"item"/s],
  "reading state without a key": [add, WIRING, /context.state needs a key: add --key FIELD/],
  "writing state without a key": [(_, context) => (context.state = 1), WIRING, /context.state needs a key/],
  "a timer": [(_, context) => context.setTimerAfter(1), BY_ITEM, /cannot use context.setTimerAfter\(\). Write an application/],
};

for (const [name, [handle, args, message]] of Object.entries(MISTAKES)) {
  test(`the error about ${name} says what to do`, () => assert.rejects(resultsOf(handle, args), message));
}

test("a function with another name has to be renamed", () => {
  assert.throws(() => applicationOf({ main: add }), /`main` for each event, rename it to `handle`/);
});

test("the function may be named handler, unless there is another", () => {
  const flags = { from: "stream:orders", to: "stream:totals" };
  const expected = planOf(applicationOf({ handle: add }), flags);
  for (const exports of [{ handler: add }, { handler: callingBack, handle: add }, { handler: callingBack, default: add }]) {
    assert.equal(planOf(applicationOf(exports), flags), expected);
  }
});

test("an object with toJSON is written as JSON.stringify writes it", async () => {
  class Receipt {
    toJSON() {
      return { link: new URL("https://example.com/a b") };
    }
  }
  const record = { all: [new Receipt()], own: { toJSON: () => 1 }, at: new Date(0) };
  function handle(_, context) {
    context.emit(new Receipt());
    return { ...record, bytes: Buffer.from("a"), byName: new Map([["a", new URL("https://a/")]]) };
  }

  const expected = [new Receipt(), { ...record, bytes: btoa("a"), byName: { a: "https://a/" } }];
  assert.deepEqual(await resultsOf(handle, WIRING, [{}]), JSON.parse(JSON.stringify(expected)));
});

test("all ways to name a stream give the same plan", () => {
  const options = { name: "orders", start: "latest" };
  for (const records of ["json", "text"]) {
    const connectors = [
      native("stream", options, records),
      native("stream", records, options),
      streams[records]("orders", { start: "latest" }),
    ];
    const plans = connectors.map((connector) => planOf(application((env) => env.read(connector).write(connector))));
    assert.equal(new Set(plans).size, 1);
  }
});

test("a timer fires after its duration on the wall clock, unless it is deleted", async (context) => {
  function restart(_, keyed) {
    if (keyed.state !== undefined) keyed.deleteTimer(keyed.state, "processing");
    keyed.state = keyed.setTimerAfter("2 s");
  }
  const silence = application((env) => {
    env
      .read(streams.text("in"), { name: "in" })
      .keyBy()
      .process(restart, { onTimer: (keyed, clock) => keyed.emit(`${keyed.key} ${clock}`) })
      .write(streams.text("out"), { name: "out" });
  });

  const job = await start(silence, { sinks: ["out"] });
  context.after(() => job.close());
  await job.push("in", { text: ["a"] });
  await job.clock(1000);
  await job.push("in", { text: ["a"] });
  assert.deepEqual((await job.clock(2999)).sinks, { out: [] });
  assert.deepEqual((await job.clock(3000)).sinks, { out: ["a processing"] });
});
