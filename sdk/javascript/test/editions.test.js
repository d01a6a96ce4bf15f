// Chains, decoded state and the end of input, in both editions.

import assert from "node:assert/strict";
import { test } from "node:test";

import { application, files, states, windows } from "../index.js";
import { resultCheck } from "../results.js";
import { run } from "../testing.js";

/** Runs some pipelines on the records `{ n: 2 }`, `{ n: 4 }` and `{ n: 9 }`, and returns the rows of each. */
async function rowsOf(pipelines, options) {
  const job = application((env) => {
    const records = env.read(files.json("in"), { name: "in" });
    for (const [name, build] of Object.entries(pipelines)) build(records).write(files.writeJson("out"), { name });
  });
  const inputs = { in: { json: [{ n: 2 }, { n: 4 }, { n: 9 }] } };
  const rows = await run(job, { inputs, sinks: Object.keys(pipelines), ...options });
  return Object.fromEntries(Object.entries(rows).map(([name, texts]) => [name, texts.sort().map((text) => JSON.parse(text))]));
}

const all = (records) => records.keyBy(() => "all");
const byParity = (records) => records.keyBy(({ n }) => n % 2);
const BUFFER = states.operatorList("buffer");

const meanOf = (sum, count) => ({
  sum,
  count,
  get mean() {
    return this.sum / this.count;
  },
});
const addToMean = (state = meanOf(0, 0), { n }) => Object.assign(state, { sum: state.sum + n, count: state.count + 1 });

/** Starts each key with the same object, and then changes the state in place. */
const startingWith = (initial) => (_, context) => {
  if (context.state) context.state.seen.push(0);
  else context.state = initial;
  context.emit(context.state.seen.length);
};

const PIPELINES = {
  getter: (records) =>
    all(records)
      .fold((state = meanOf(0, 0), { n }) => meanOf(state.sum + n, state.count + 1))
      .map(([, state]) => Object.assign(state, { sum: 0 }).mean),
  smallDefault: (records) => byParity(records).process(startingWith({ seen: [] })),
  largeDefault: (records) => byParity(records).process(startingWith({ seen: Array(100).fill(0) })),
  emittedState: (records) =>
    all(records)
      .process((_, context) => context.emit((context.state ??= { counts: [0] })))
      .map((state) => ++state.counts[0]),
  tagged: (records) =>
    records
      .process(({ n }, context) => context.emit({ at: new Date(n) }, n === 4 ? 40 : null))
      .filter(async ({ at }) => at.getTime() > 2)
      .keyBy(({ at }) => at)
      .process(({ at }, context) => context.emit([at.getTime(), context.key.getTime(), context.timestamp])),
  timed: (records) =>
    records
      .timestamps(({ n }) => n)
      .flatMap(({ n }) => (n === 4 ? [] : ["a", "b"]))
      .process((text, context) => context.emit(text + context.timestamp)),
  keyedEnd: (records) =>
    byParity(records).process(({ n }, context) => (context.state ??= []).push(n), {
      onEnd: async (context) => context.emit([context.key, context.state]),
    }),
  bufferedEnd: (records) =>
    records.process(({ n }, context) => context.use(BUFFER).push(n), {
      states: [BUFFER],
      onEnd: (context) => context.emit(context.use(BUFFER).toArray()),
    }),
  plainEnd: (records) => records.process(() => {}, { onEnd: (context) => context.emit("end") }).map((text) => `${text}!`),
};

for (const edition of [2026, 2027]) {
  for (const how of [{ edition }, { edition, batch: 1, discardInstances: 1 }]) {
    test(`rows do not depend on chains or cached state: ${JSON.stringify(how)}`, async () => {
      assert.deepEqual(await rowsOf(PIPELINES, how), {
        getter: [2, 3, 5],
        smallDefault: [0, 0, 1],
        largeDefault: [100, 100, 101],
        emittedState: [1, 1, 1],
        tagged: [[4, 4, 40], [9, 9, null]],
        timed: ["a2", "a9", "b2", "b9"],
        keyedEnd: [[0, [2, 4]], [1, [9]]],
        bufferedEnd: [[2, 4, 9]],
        plainEnd: ["end!"],
      });
    });
  }

  test(`a getter is never out of date in edition ${edition}`, async () => {
    const windowed = (records) => all(records).window(windows.endOfInput()).fold(addToMean).map(([, { mean }]) => mean);
    assert.deepEqual(await rowsOf({ windowed }, { edition }), { windowed: [5] });

    const running = (records) => all(records).fold(addToMean);
    await assert.rejects(rowsOf({ running }, { edition }), /the getter 'mean'/);
  });
}

test("a filter's changes are lost in edition 2026, and an error in edition 2027", async () => {
  const out = (records) => records.map(({ n }) => ({ list: [n] })).filter(({ list }) => list.pop()).map(({ list }) => list);
  assert.deepEqual(await rowsOf({ out }, { edition: 2026 }), { out: [[2], [4], [9]] });
  await assert.rejects(rowsOf({ out }, { edition: 2027 }), /a filter must not change its record/);
});

test("a result that would be lost is a warning in edition 2026, and an error in edition 2027", async (context) => {
  const mistakes = {
    keyed: (records) => all(records).process(({ n }) => `${n}!`),
    window: (records) => all(records).window(windows.endOfInput()).process((key, found) => ({ key, count: found.length })),
    bytes: (records) => records.flatMap(({ n }) => Uint8Array.of(n)),
    generator: (records) =>
      records.flatMap(async function* (record) {
        yield 1;
        return record;
      }),
  };

  const warn = context.mock.method(console, "warn", () => {});
  assert.deepEqual(await rowsOf(mistakes, { edition: 2026 }), { keyed: [], window: [], bytes: [2, 4, 9], generator: [1, 1, 1] });
  assert.equal(warn.mock.callCount(), 4);

  for (const out of Object.values(mistakes)) {
    await assert.rejects(rowsOf({ out }, { edition: 2027 }), /function returned .*(emit|yield|list)/);
  }
});

test("the value of an assignment is not taken for a lost result", () => {
  const check = (function_) => resultCheck(function_, 2027)(function_("tea", { state: { n: 1, list: [] }, emit() {} }));

  check((record, context) => (context.state = record));
  check((record, { state }) => (state[`${record}s`] ??= 1));
  check((_, context) => context.state.n++);
  check((record, context) => context.state.list.push(record));
  check((record, context) => [...record].map((letter) => context.emit(letter)));

  function counting(_, context) {
    context.state.n += 1;
    return context.state.n;
  }
  const mistakes = [counting, (record) => `item=${record}`, (record) => record + "=1", (_, { state }) => ({ n: ++state.n })];
  for (const mistake of mistakes) assert.throws(() => check(mistake), /context\.emit\(\)/);
});

for (const edition of [2026, 2027]) {
  test(`keys that are reset to a large default do not share it in edition ${edition}`, async () => {
    const zeros = Array(100).fill(0);
    const count = (state, { resets }) => (resets ? zeros : Object.assign(state, [state[0] + 1]));
    const counts = (records) =>
      byParity(records.flatMap(({ n }) => [true, true, false].map((resets) => ({ n, resets }))))
        .fold(count)
        .map(([, state]) => state[0])
        .filter(Boolean);

    assert.deepEqual(await rowsOf({ counts }, { edition }), { counts: [1, 1, 1] });
  });
}

test("a change in place that cannot be stored fails without a checkpoint", async () => {
  const change = ({ n }, context) => {
    if (n === 4) context.state.push(Math.max);
    else context.state = [];
  };
  const changed = (records) => all(records).process(change);

  await assert.rejects(rowsOf({ changed }, { edition: 2027, batch: 1 }), /a function cannot be/);
});

test("changing an object that two states share is an error", async () => {
  const sharing = (use) => (records) => {
    const initial = [];
    return records
      .flatMap(({ n }) => ["a", "b"].map((key) => ({ key, n })))
      .keyBy(({ key }) => key)
      .process(({ n }, context) => {
        if (n === 2) context.state = {};
        else if (n === 4) context.state.seen = initial;
        else context.emit(use(context.state.seen));
      });
  };
  const reading = sharing((seen) => seen.length);
  const changing = sharing((seen) => seen.push(0));

  assert.deepEqual(await rowsOf({ reading }, { edition: 2027 }), { reading: [0, 0] });
  assert.deepEqual(await rowsOf({ changing }, { edition: 2026 }), { changing: [1, 1] });
  await assert.rejects(rowsOf({ changing }, { edition: 2027, batch: 1 }), /they share an object/);
});
