// Compares partitioners, windows, triggers and operator state with plain loops, and steps through time.

import assert from "node:assert/strict";
import { test } from "node:test";

import { application, files, states, triggers, windows } from "../index.js";
import { run, start } from "../testing.js";
import { generator } from "./samples.js";

const SEED = Number(process.env.MILLRACE_SEED ?? 1);
const { below, pick } = generator(SEED);

let now = 0;
const ORDERS = Array.from({ length: 60 }, (_, id) => ({
  id,
  user: pick(["ann", "bob", "çem"]),
  price: below(5),
  at: (now += 1 + below(9)),
}));

const user = (order) => order.user;
const price = (order) => order.price;
const ids = (orders) => orders.map(({ id }) => id).sort((one, another) => one - another);
const emitIds = (_, orders, context) => context.emit(ids(orders));
const groups = (orders, key) => [...new Set(orders.map(key))].map((found) => orders.filter((order) => key(order) === found));
const cheapest = (orders) => orders.find((order) => order.price === Math.min(...orders.map(price)));
const dearest = (orders) => orders.find((order) => order.price === Math.max(...orders.map(price)));
const prefixes = (orders) => orders.map((_, at) => orders.slice(0, at + 1));
const timed = (orders) => orders.timestamps((order) => order.at);
const gap = (order) => 3 + 10 * order.price;

const BY_USER = groups(ORDERS, user);
const BY_TIME = groups(ORDERS, (order) => Math.floor(order.at / 50));
const BUFFER = states.operatorList("buffer");

function sessionsOf(orders) {
  const ends = prefixes(orders).map((before) => Math.max(...before.map((order) => order.at + gap(order))));
  return groups(orders, (order) => orders.findLastIndex((first, at) => first.id <= order.id && !(first.at <= ends[at - 1])));
}

/** Counts the records of a session, and emits at its end if there were several. */
const SEVERAL = triggers.custom({
  onElement(_, context) {
    context.state = (context.state ?? 0n) + 1n;
    context.setTimer(context.window.end - 1);
  },
  onMerge(counts, context) {
    context.state = counts.reduce((sum, count) => sum + count, 0n);
  },
  onEventTime: async (time, context) => (time === context.window.end - 1 && context.state > 1n ? "fire" : "continue"),
});

const AT_FREE_ORDERS = triggers.custom({
  onElement(order, context) {
    context.setTimer(Infinity);
    return order.price === 0 ? "fireAndPurge" : undefined;
  },
  onEventTime: (time) => (time === Infinity ? "fire" : "purge"),
});

function inThrees(order, context) {
  const buffer = context.use(BUFFER);
  buffer.push(order.id);
  if (buffer.length < 3) return;
  context.emit(buffer.toArray());
  buffer.clear();
}

/** Each has a pipeline, and its rows. */
const FEATURES = {
  minBy: [(orders) => orders.keyBy(user).minBy(price), BY_USER.flatMap(prefixes).map(cheapest)],
  maxBy: [(orders) => orders.keyBy(user).maxBy(async (order) => new Date(order.price)), BY_USER.flatMap(prefixes).map(dearest)],
  windowAll: [(orders) => timed(orders).windowAll(windows.tumbling(50)).process(emitIds), BY_TIME.map(ids)],
  windowMinBy: [(orders) => timed(orders).windowAll(windows.tumbling(50)).minBy(price), BY_TIME.map(cheapest)],
  sessionMaxBy: [
    (orders) => timed(orders).keyBy(user).window(windows.session(gap)).maxBy(price),
    BY_USER.flatMap(sessionsOf).map(dearest),
  ],
  slidingCount: [
    (orders) =>
      orders
        .keyBy(user)
        .window(windows.count(5, 2))
        .fold((all = [], { id }) => [...all, id])
        .map(([, all]) => all),
    BY_USER.flatMap(prefixes).flatMap((orders) => (orders.length % 2 ? [] : [ids(orders.slice(-5))])),
  ],
  sessionTrigger: [
    (orders) => timed(orders).keyBy(user).window(windows.session(gap), { trigger: SEVERAL }).process(emitIds),
    BY_USER.flatMap(sessionsOf)
      .filter((orders) => orders.length > 1)
      .map(ids),
  ],
  globalTrigger: [
    (orders) => orders.windowAll(windows.endOfInput(), { trigger: AT_FREE_ORDERS }).process(emitIds),
    groups(ORDERS, ({ id }) => ORDERS.findIndex((order) => order.id >= id && order.price === 0)).map(ids),
  ],
  operatorState: [
    (orders) => orders.process(inThrees, { states: [BUFFER] }),
    groups(ORDERS, ({ id }) => Math.floor(id / 3)).map(ids),
  ],
  keyedUnion: [
    (orders) =>
      orders
        .keyBy(user)
        .union(orders.keyBy(price))
        .map(({ id }) => id),
    ids([...ORDERS, ...ORDERS]),
  ],
};

const job = (build) =>
  application((env) => build(env.read(files.json("in"), { name: "in" })).write(files.writeJson("out"), { name: "out" }));

async function rows(build, options) {
  const { out } = await run(job(build), { inputs: { in: { json: ORDERS } }, sinks: ["out"], built: false, ...options });
  return out.sort();
}

const texts = (values) => values.map((value) => JSON.stringify(value)).sort();

for (const [name, [build, expected]] of Object.entries(FEATURES)) {
  test(`${name} gives the rows of plain loops: seed ${SEED}`, async () => {
    for (const how of [{}, { batch: 1, discardInstances: SEED }]) assert.deepEqual(await rows(build, how), texts(expected));
  });
}

test("a sink can follow keyBy", async () => {
  const keyed = job((orders) => orders.keyBy(user));
  const { steps } = JSON.parse(keyed.build('{"args":{},"parallelism":2,"takesLines":true}'));
  assert.deepEqual(steps[steps.at(-1).does.sink.of].does, { byKey: { of: { of: 0, by: 0 } } });
  assert.deepEqual(await rows((orders) => orders.keyBy(user), { parallelism: 2 }), texts(ORDERS));
});

test("open comes first, and a partitioner gets the number of subtasks", async () => {
  const seen = [];
  const open = async (subtask) => seen.push(await subtask);
  const partitioned = (orders) =>
    orders.partitionCustom((order, subtasks) => order.id % subtasks).map(() => seen.length > 0, { open });
  assert.deepEqual(new Set(await rows(partitioned)), new Set(["true"]));
  assert.deepEqual(seen[0], { subtask: 0, parallelism: 1, maxParallelism: 128 });
});

async function started(context, build) {
  const steps = await start(job(build), { sinks: ["out"] });
  context.after(() => steps.close());
  return steps;
}

test("a test steps through records, watermarks and the clock", async (context) => {
  const seen = states.map("seen");
  const remember = (name, keyed) => {
    keyed.state = new Date(keyed.timestamp);
    keyed.use(seen).set(1n, name);
    keyed.setTimer(keyed.timestamp + 10);
    keyed.setTimer(keyed.now + 500, "processing");
  };
  const onTimer = (keyed, clock) => keyed.emit(`${keyed.key} ${clock}`);
  const steps = await started(context, (names) => names.keyBy().process(remember, { onTimer, states: [seen], uid: "names" }));

  const { sinks, state, timers } = await steps.push("in", { json: ["ann"] }, 7);
  assert.deepEqual(sinks.out, []);
  assert.deepEqual(
    new Set(state),
    new Set([
      { uid: "names", name: "state", key: "ann", entry: null, value: new Date(7) },
      { uid: "names", name: "seen", key: "ann", entry: 1n, value: "ann" },
    ]),
  );
  assert.deepEqual(timers.map(({ key, clock, time }) => `${key} ${clock} ${time}`).sort(), [
    "ann event 17",
    "ann processing 500",
  ]);
  assert.deepEqual((await steps.watermark(16)).sinks.out, []);
  assert.deepEqual((await steps.watermark(new Date(17))).sinks.out, ['"ann event"']);
  assert.deepEqual((await steps.clock(500)).sinks.out, ['"ann processing"']);
  assert.deepEqual((await steps.end()).timers, []);
  await assert.rejects(steps.clock(600), /the test has ended/);
});

test("a record can set the watermark", async (context) => {
  const watermark = (order, at) => (order.isLast ? at + 0.5 : null);
  const steps = await started(context, (orders) =>
    orders
      .timestamps((order) => order.at, { watermark })
      .windowAll(windows.tumbling(10))
      .process(emitIds),
  );
  const pushed = async (order) => (await steps.push("in", { json: [order] })).sinks.out;
  assert.deepEqual(await pushed({ id: 1, at: 3 }), []);
  assert.deepEqual(await pushed({ id: 2, at: 25 }), []);
  assert.deepEqual(await pushed({ id: 3, at: 9, isLast: true }), ["[1,3]"]);
});

test("a trigger can follow the clock", async (context) => {
  const trigger = triggers.custom({
    onElement: (_, { now: at, setTimer }) => setTimer(at + 5, "processing"),
    onProcessingTime: () => "fire",
  });
  const steps = await started(context, (orders) => orders.windowAll(windows.endOfInput(), { trigger }).process(emitIds));
  await steps.push("in", { json: [{ id: 1 }] });
  assert.deepEqual([(await steps.clock(4)).sinks.out, (await steps.clock(5)).sinks.out], [[], ["[1]"]]);
});

test("a step that fails names its record, and ends the run", async (context) => {
  const all = states.unionList("all");
  const steps = await started(context, (orders) =>
    orders.process((order, own) => own.use(all).push(order.id), { states: [all] }),
  );
  assert.deepEqual(
    (await steps.push("in", { json: [{ id: 4 }] })).state.map(({ name, value }) => [name, value]),
    [["all", 4]],
  );
  await assert.rejects(steps.push("in", { json: [null] }), /The record: null/);
  await assert.rejects(steps.end(), /The record: null/);
});
