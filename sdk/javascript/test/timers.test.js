// Timers that share a call, and cached states with a time to live, behave like plain models.

import assert from "node:assert/strict";
import { test } from "node:test";

import { application, files, states, windows } from "../index.js";
import { run, start } from "../testing.js";
import { generator } from "./samples.js";

const SEED = Number(process.env.MILLRACE_SEED ?? 1);
const KEYS = 7;
const EVENTS_MAX = 40;
const TTL_MS = 100;
const FIRED = states.list("fired");

/** Returns an application from the source `in` to the sink `out`. */
const between = (build) =>
  application((env) => build(env.read(files.json("in"), { name: "in" })).write(files.writeLines("out"), { name: "out" }));

const rowsOf = async (build, json, options) =>
  (await run(between(build), { inputs: { in: { json } }, sinks: ["out"], built: false, ...options })).out;

/** Returns the timers that a handler sets or deletes. A time tells its key, so that no two timers have the same. */
function changesOf(time, count) {
  const random = generator(SEED * 1_000_000 + time * 100 + count);
  const length = count < EVENTS_MAX ? random.below(3) : 0;
  return Array.from({ length }, () => [time + KEYS * (random.below(7) - 1), random.below(5) < 2]);
}

async function onTimer(context) {
  context.use(FIRED).push(context.timestamp);
  context.state = (context.state ?? 0) + 1;
  for (const [at, isSet] of changesOf(context.timestamp, context.state)) context[isSet ? "setTimer" : "deleteTimer"](at);
  context.emit(`${context.timestamp} ${context.use(FIRED).length}`);
}

for (const options of [{}, { batch: 3 }, { discardInstances: SEED }, { parallelism: 2 }]) {
  test(`handlers may set and delete timers that are due, with ${JSON.stringify(options)}`, async () => {
    const random = generator(SEED);
    const times = Array.from({ length: 300 }, () => 100 + random.below(400));

    const [due, counts, wanted] = [new Set(times), Array(KEYS).fill(0), []];
    while (due.size > 0) {
      const time = Math.min(...due);
      due.delete(time);
      wanted.push(`${time} ${++counts[time % KEYS]}`);
      for (const [at, isSet] of changesOf(time, counts[time % KEYS])) due[isSet ? "add" : "delete"](at);
    }

    const build = (stream) =>
      stream.keyBy((time) => time % KEYS).process((time, context) => context.setTimer(time), { onTimer, states: [FIRED] });
    const order = (rows) => (options.parallelism ? rows.sort() : rows);
    assert.deepEqual(order(await rowsOf(build, times, options)), order(wanted), `MILLRACE_SEED=${SEED}`);
  });
}

/** Applies an action to an object that has a `state`. Two flips in a row undo each other. */
function use(holder, action) {
  if (action === "clear") holder.state = undefined;
  else if (action === "assign") holder.state = holder.state ?? { isOn: false };
  else if (action === "flip" && holder.state) holder.state.isOn = !holder.state.isOn;
  return String(holder.state?.isOn);
}

for (const settings of [{ values: "json" }, { values: "exact", edition: 2026 }, { values: "exact", edition: 2027 }]) {
  test(`only a change renews the time to live, with ${JSON.stringify(settings)}`, async () => {
    // A test pushes records one by one. Those of a list then share a call.
    const build = (lists) =>
      lists
        .flatMap((records) => records)
        .keyBy(([key]) => key)
        .process(([, action], context) => context.emit(use(context, action)), { ttl: TTL_MS });

    const random = generator(SEED);
    const actions = ["assign", "clear", "flip", "flip", "flip", "read", "read", "read"];
    const model = Array.from({ length: 3 }, () => ({ state: undefined, expiresAt: 0 }));
    const steps = await start(between(build), { sinks: ["out"], ...settings });
    try {
      for (let step = 0, now = 0; step < 60; step++) {
        await steps.clock((now += random.pick([0, 30, 60])));
        const records = Array.from({ length: 5 }, () => [random.below(3), random.pick(actions)]);

        const wanted = records.map(([key, action]) => {
          if (now >= model[key].expiresAt) model[key].state = undefined;
          if (action !== "read") model[key].expiresAt = now + TTL_MS;
          return use(model[key], action);
        });
        assert.deepEqual((await steps.push("in", { json: [records] })).sinks.out, wanted, `MILLRACE_SEED=${SEED}`);
      }
    } finally {
      await steps.close();
    }
  });
}

test("a fold over many sliding windows asks for merge", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const sums = (size, merge) => (ones) =>
    ones
      .timestamps(Number)
      .keyBy(Number)
      .window(windows.sliding(size, 1))
      .fold((_, one) => one, { merge, uid: "sums" })
      .map(String);

  await rowsOf(sums(9), [1]);
  await rowsOf(sums(10, Math.max), [1]);
  assert.equal(warn.mock.callCount(), 0);

  await rowsOf(sums(10), [1]);
  assert.match(warn.mock.calls[0].arguments[0], /^millrace warning: the fold 'sums' adds each record to 10 sliding windows/);
});
