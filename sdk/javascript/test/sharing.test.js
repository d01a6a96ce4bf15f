// Objects that pass between functions in edition 2027, and the checks that find shared ones.

import assert from "node:assert/strict";
import { test } from "node:test";

import { application, files, states, windows } from "../index.js";
import { run } from "../testing.js";

const PAYMENTS = [
  { user: "ann", amount: 5, tags: ["a", "b"] },
  { user: "bob", amount: 7, tags: ["c"] },
];

function jobOf(pipelines) {
  return application((env) => {
    const payments = env.read(files.json("in"), { name: "in" });
    for (const [name, build] of Object.entries(pipelines)) build(payments).write(files.writeJson("out"), { name });
  });
}

/** Runs some pipelines on the payments, and returns the rows of each. */
async function rowsOf(pipelines, options) {
  const rows = await run(jobOf(pipelines), { inputs: { in: { json: PAYMENTS } }, sinks: Object.keys(pipelines), edition: 2027, ...options });
  return Object.fromEntries(Object.entries(rows).map(([name, texts]) => [name, texts.sort().map((text) => JSON.parse(text))]));
}

const byUser = (payments) => payments.keyBy(({ user }) => user);
const atEnd = (keyed) => keyed.window(windows.endOfInput());
const setting = (name, compute) => (record) => Object.assign(record, { [name]: compute(record) });

function* oncePerTag(payment) {
  for (const tag of payment.tags) yield Object.assign(payment, { tag });
}

function emitUrls({ tags }, context) {
  const url = new URL("https://example.com");
  for (const tag of tags) context.emit({ url: Object.assign(url, { pathname: tag }) });
}

test("any object may pass between chained functions", async () => {
  const pipelines = {
    mapped: (payments) => payments.map(({ user }) => new RegExp(user)).filter((pattern) => pattern.test("bob")).map(String),
    iterated: (payments) => payments.map(({ tags }) => tags.values()).filter(Boolean).map((tags) => [...tags].join("")),
    emitted: (payments) => byUser(payments).process(emitUrls).map(({ url }) => url.pathname),
    awaited: (payments) => payments.process((_, context) => [1, Math.max].forEach((item) => context.emit(item))).map(async (item) => typeof item),
    dropped: (payments) => payments.process(emitUrls).filter(() => false),
  };
  assert.deepEqual(await rowsOf(pipelines), {
    mapped: ["/bob/"],
    iterated: ["ab", "c"],
    emitted: ["/a", "/b", "/c"],
    awaited: ["function", "function", "number", "number"],
    dropped: [],
  });
});

test("a record that cannot be serialised is still separated from the state", async () => {
  class Box {
    constructor(list) {
      this.list = list;
      this.self = this;
    }
  }
  function collect({ amount }, context) {
    (context.state ??= []).push(amount);
    context.emit(new Box(context.state));
  }
  const out = (payments) => payments.keyBy(() => 0).process(collect).map((box) => box.self.list.splice(0).length);
  assert.deepEqual(await rowsOf({ out }), { out: [1, 2] });
});

test("an object that is serialised is validated, even if its emitter catches the error", async () => {
  function emitQuietly(payment, context) {
    try {
      emitUrls(payment, context);
    } catch {
      context.count("errors");
    }
  }
  await assert.rejects(rowsOf({ out: (payments) => payments.process(emitQuietly).filter(Boolean) }), /an instance of URL/);
});

test("on a cluster, a check only warns, and runs none of the record's code", (context) => {
  const warn = context.mock.method(console, "warn", () => {});
  const withGetter = (list) => ({ list, lazy: Object.defineProperty({}, "value", { get: assert.fail, enumerable: true }) });
  const job = jobOf({ out: (lists) => lists.map(withGetter).filter(({ list }) => list.pop()).map(({ list }) => list.length) });
  const { chain } = JSON.parse(job.build('{"args":{},"parallelism":1,"hasExactValues":true,"edition":2027,"takesLines":true}'));

  const steps = [["map", 0], ["filter", 1], ["map", 2]];
  const reply = job.call(chain, JSON.stringify({ steps, checks: false, records: Array.from({ length: 150 }, () => [1, 2]) }));
  assert.deepEqual(reply.split("\n").slice(1), Array(150).fill("1"));
  assert.equal(warn.mock.callCount(), 1);
});

const TOTALS = states.map("totals");
const addTo = (totals, { amount }) => Object.assign(totals, { sum: totals.sum + amount });

/** Each gets an object of its own, to use as a global. */
const SHARED = {
  "a record that is yielded twice": (payments) => payments.flatMap(oncePerTag).map(setting("amount", ({ amount }) => amount * 100)),
  "a field that is set for only one of them": (payments) =>
    payments.flatMap(oncePerTag).map(async (payment) => (payment.tag === "a" ? Object.assign(payment, { isFirst: true }) : payment)),
  "a nested list": (payments) => payments.flatMap((payment) => [{ ...payment }, { ...payment }]).map(({ tags }) => tags.pop()),
  "a record that is kept": (payments, kept) =>
    payments
      .map((payment) => (kept.last = { ...payment, before: kept.last?.amount }))
      .map(setting("amount", ({ amount }) => amount * 100)),
  "a fold's default": (payments, initial) => byUser(payments).fold((totals = initial, payment) => addTo(totals, payment)),
  "a list in a window's default": (payments, initial) =>
    atEnd(byUser(payments)).fold((totals = { ...initial }, { user }) => ({ ...totals, count: totals.users.push(user) })),
  "a state's default": (payments, initial) => byUser(payments).process((payment, context) => void addTo((context.state ??= initial), payment)),
  "a map state's default": (payments, initial) =>
    byUser(payments).process((payment, context) => void context.use(TOTALS).set(0, addTo(initial, payment)), { states: [TOTALS] }),
};

for (const [name, build] of Object.entries(SHARED)) {
  test(`a test finds a shared object: ${name}`, async () => {
    const out = (payments) => build(payments, { sum: 0, users: [] });
    await assert.rejects(rowsOf({ out }, { batch: 1 }), (error) => /shared/.test(error.message) && /copy/.test(error.message));
  });
}

test("sharing that has no effect passes", async (context) => {
  context.mock.method(console, "warn", () => {});
  const scratch = { amount: 0 };
  function* counting(payment) {
    yield Object.assign(payment, { count: 1 });
    yield Object.assign(payment, { count: 2 });
  }

  const pipelines = {
    overwritten: (payments) => payments.flatMap(oncePerTag).map(setting("id", Math.random)).map(({ id }) => id < 1),
    idempotent: (payments) => payments.flatMap(oncePerTag).map(setting("user", ({ user }) => user.toUpperCase())).map(({ user }) => user),
    reset: (payments) => payments.flatMap(counting).map((payment) => ++payment.count),
    scratch: (payments) => byUser(payments).fold((_, { amount }) => Object.assign(scratch, { amount })).map(([, { amount }]) => amount),
  };
  assert.deepEqual(await rowsOf(pipelines), { overwritten: [true, true, true], idempotent: ["ANN", "ANN", "BOB"], reset: [2, 2, 3, 3], scratch: [5, 7] });
});

for (const edition of [2026, 2027]) {
  test(`each pair of a window join has its own records in edition ${edition}`, async () => {
    const joined = (payments) => {
      const keyed = payments.map(() => ({ seen: new Set() })).keyBy(() => "all");
      return atEnd(keyed).join(keyed, (one, other) => one.seen.add({}).size + other.seen.add({}).size);
    };
    assert.deepEqual(await rowsOf({ joined }, { edition }), { joined: [2, 2, 2, 2] });
  });
}

test("a change to an item of a list state warns unless it is stored", async (context) => {
  const warn = context.mock.method(console, "warn", () => {});
  const doubling = (name) => (payments) => {
    const state = states.list(name);
    const double = (payment, keyed) => {
      const list = keyed.use(state);
      list.push(payment);
      const items = list.toArray();
      items[0].amount *= 2;
      if (name === "stored") list.replace(items);
    };
    return byUser(payments).process(double, { states: [state] });
  };

  await rowsOf({ stored: doubling("stored"), lost: doubling("lost") });
  assert.equal(warn.mock.callCount(), 1);
  assert.match(warn.mock.calls[0].arguments[0], /'lost' was changed in place.*replace\(\)/);
});
