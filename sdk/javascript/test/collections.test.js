// Cached maps and lists behave like a Map and an array for each key, whatever is loaded, written or evicted.

import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";

import { application, files, states } from "../index.js";
import { run, start } from "../testing.js";
import { generator } from "./samples.js";

const SEED = Number(process.env.MILLRACE_SEED ?? 1);
const RECORDS = process.env.MILLRACE_ACCEPTANCE ? 3_000 : 300;
const [MAP, LIST] = [states.map("map"), states.list("list")];
const [RULES, OWN] = [states.broadcast("rules"), states.operatorList("own")];

const TEXTS = ["a", "a b", 'a"', "\n", "é", "\ufdd0", "\uffff", "😀", "1"];
const KEYS = [...TEXTS, 1, 10, -2, 1.5, null, ["a", 1], [1.5, ["b"]], { b: 1 }];
const SCALARS = [0, -0, NaN, 1.5, null, undefined, true, "", 'é"\\', "long".repeat(100)];
const VALUES = [...SCALARS, [1], { n: 0 }, { n: 0, more: new Set([1]) }];

/** The bytes of the cache. Null turns it off, as the bridge does while it searches for a bad record. */
const LIMITS = { default: [], none: [null], tiny: [2_000], small: [20_000], changing: [null, 3_000, 100_000, 100_000, 100_000] };

const show = (value) => inspect(value, { depth: null, maxArrayLength: null, breakLength: Infinity, compact: true });

class ModelMap {
  #values = new Map();

  get = (key) => this.#values.get(JSON.stringify(key));
  has = (key) => this.#values.has(JSON.stringify(key));
  set = (key, value) => this.#values.set(JSON.stringify(key), value);
  delete = (key) => this.#values.delete(JSON.stringify(key));
  clear = () => this.#values.clear();

  get size() {
    return this.#values.size;
  }

  get isEmpty() {
    return this.size === 0;
  }

  *[Symbol.iterator]() {
    const names = [...this.#values.keys()].sort((one, other) => Buffer.compare(Buffer.from(one), Buffer.from(other)));
    for (const name of names) yield [JSON.parse(name), this.#values.get(name)];
  }
}

class ModelList extends Array {
  clear() {
    this.length = 0;
  }

  replace(values) {
    this.splice(0, this.length, ...values);
  }

  get isEmpty() {
    return this.length === 0;
  }
}

/** Does some random operations, and returns what they have seen. */
function change(entries, elements, seed) {
  const random = generator(seed);
  const seen = [];
  for (let left = random.below(4); left > 0; left--) {
    const [key, value] = [random.pick(KEYS), structuredClone(random.pick(VALUES))];
    const many = Array(random.pick([30, 30, 300])).keys();
    const choice = random.below(40);

    if (choice === 0) entries.clear();
    else if (choice === 1) elements.clear();
    else if (choice === 2) elements.replace([...elements].slice(-3));
    else if (choice === 3) for (const number of many) entries.set(`many-${number}`, number);
    else if (choice === 4) elements.push(...many);
    else if (choice < 7) seen.push([...entries], [...elements]);
    else if (choice < 9) for (const [, found] of entries) increase(found);
    else if (choice < 13) seen.push(entries.size, elements.length);
    else if (choice < 15) seen.push(entries.isEmpty, elements.isEmpty, entries.has(key));
    else if (choice < 19) seen.push(entries.delete(key));
    else if (choice < 24) elements.push(value);
    else if (choice < 30) seen.push(increase(entries.get(key)));
    else if (choice < 33) entries.set(key, increase(entries.get(key) ?? value));
    else entries.set(key, value);
  }
  return show(seen);
}

function increase(value) {
  if (value?.n !== undefined) value.n++;
  return value;
}

/** Gives each call of an application one of some limits, and notes the kinds of its requests. */
function limited(functions, limits, requests = []) {
  const random = generator(SEED);
  const copy = () => {
    const own = functions.copy();
    const call = (number, input, host) => {
      const limit = random.pick(limits);
      const field = limit === null ? "" : `,"collectionBytes":${limit}`;
      const request = (text) => {
        requests.push(Object.keys(JSON.parse(text))[0]);
        return host.request(text);
      };
      return own.call(number, limit === undefined ? input : input.replace(/,"collectionBytes":\d+/, field), { ...host, request });
    };
    return { ...own, call };
  };
  return { copy };
}

/** Returns the rows of a function whose records are pairs that begin with their keys. */
async function rowsOf(handle, records, { limits = [], requests, onEnd, ...options } = {}) {
  const functions = application((env) => {
    const keyed = env.read(files.json("in"), { name: "in", parallelism: 1 }).keyBy(([key]) => key);
    keyed.process(handle, { onEnd, states: [MAP, LIST] }).write(files.writeLines("out"), { name: "out" });
  });
  const given = { inputs: { in: { json: records } }, sinks: ["out"], values: "exact", built: false, ...options };
  return (await run(limited(functions, limits, requests), given)).out;
}

for (const [limits, options] of [
  ["default", {}],
  ["default", { batch: 7, parallelism: 2, discardInstances: SEED }],
  ["tiny", { batch: 50 }],
  ["small", { batch: 50, discardInstances: SEED }],
  ["changing", { batch: 5 }],
]) {
  test(`maps and lists match a model, with the ${limits} limit and ${JSON.stringify(options)}`, async () => {
    const random = generator(SEED);
    const records = Array.from({ length: RECORDS }, (_, at) => [random.pick([0, 0, 1, random.below(40)]), SEED * 10_000 + at]);

    const model = Array.from({ length: 40 }, () => [new ModelMap(), new ModelList()]);
    const contents = (key, entries, elements) => `${key} ${show([[...entries], [...elements]])}`;
    const wanted = records.map(([key, seed]) => `${seed} ${change(...model[key], seed)}`);
    for (const [key, both] of model.entries()) if (both.some(({ isEmpty }) => !isEmpty)) wanted.push(contents(key, ...both));

    const handle = ([, seed], context) => context.emit(`${seed} ${change(context.use(MAP), context.use(LIST), seed)}`);
    const onEnd = (context) => context.emit(contents(context.key, context.use(MAP), context.use(LIST)));
    const found = await rowsOf(handle, records, { limits: LIMITS[limits], onEnd, ...options });
    assert.deepEqual(found.sort(), wanted.sort(), `MILLRACE_SEED=${SEED}`);
  });
}

test("the stored state is the same without a cache", async () => {
  const keyed = (seed, context) => {
    const rules = context.use(RULES);
    context.emit(`${change(context.use(MAP), context.use(LIST), seed)} ${show([rules.get("a"), rules.size])}`);
  };
  const unkeyed = (seed, context) => context.emit(change(new ModelMap(), context.use(OWN), seed) + show([...context.use(RULES)]));
  const rule = (seed, context) => context.emit(change(context.use(RULES), context.use(OWN), seed));

  const functions = application((env) => {
    const [seeds, rules] = ["seeds", "rules"].map((name) => env.read(files.json(name), { name }));
    const withKeys = seeds.keyBy((seed) => seed % 3).connectBroadcast(rules);
    const one = withKeys.process(keyed, rule, { states: [MAP, LIST, RULES, OWN], uid: "one" });
    const other = seeds.connectBroadcast(rules).process(unkeyed, rule, { states: [RULES, OWN], uid: "other" });
    one.union(other).write(files.writeLines("out"), { name: "out" });
  });

  async function history(limits) {
    const steps = await start(limited(functions, limits), { sinks: ["out"], values: "exact" });
    const found = [];
    for (let step = 0; step < 8; step++) {
      const json = Array.from({ length: 15 }, (_, at) => SEED * 10_000 + step * 15 + at);
      found.push(await steps.push(step % 2 ? "seeds" : "rules", { json }));
    }
    await steps.close();
    return found;
  }

  const wanted = await history(LIMITS.none);
  for (const limits of [LIMITS.default, LIMITS.small]) assert.deepEqual(await history(limits), wanted, `MILLRACE_SEED=${SEED}`);
});

test("items expire as they do without a cache", async () => {
  const expiring = [states.map("map", { ttl: "1 min" }), states.list("list", { ttl: "1 min" })];
  const handle = (seed, context) => context.emit(change(...expiring.map((state) => context.use(state)), seed));

  const functions = application((env) => {
    // A test pushes records one by one. Those of a list then share a call.
    const seeds = env.read(files.json("in"), { name: "in" }).flatMap((list) => list);
    const rows = seeds.keyBy((seed) => seed % 3).process(handle, { states: expiring });
    rows.write(files.writeLines("out"), { name: "out" });
  });

  async function history(limits) {
    const steps = await start(limited(functions, limits), { sinks: ["out"], values: "exact" });
    const found = [];
    for (let step = 0; step < 12; step++) {
      const seeds = Array.from({ length: 30 }, (_, at) => SEED * 10_000 + step * 30 + at);
      await steps.clock(step * 25_000);
      found.push((await steps.push("in", { json: [seeds] })).sinks);
    }
    await steps.close();
    return found;
  }

  const wanted = await history(LIMITS.none);
  for (const limits of [LIMITS.default, LIMITS.small]) assert.deepEqual(await history(limits), wanted, `MILLRACE_SEED=${SEED}`);
});

test("many keys share their requests", async () => {
  const count = (_, context) => {
    const counts = context.use(MAP);
    context.emit(`${counts.set("n", (counts.get("n") ?? 0) + 1).get("n")}`);
  };
  const requests = [];
  const found = await rowsOf(count, Array.from({ length: 1_000 }, (_, at) => [at % 500]), { requests });
  assert.deepEqual(found, [...Array(500).fill("1"), ...Array(500).fill("2")]);
  assert.ok(requests.length > 0 && requests.length < 100, `${requests.length} requests`);
});

test("a map that exceeds the cache is not counted again", async () => {
  const grow = (_, context) => {
    const entries = context.use(MAP);
    const { size } = entries;
    for (let at = 0; at < 300; at++) entries.set(size + at, 0);
    context.emit(`${entries.size}`);
  };
  const requests = [];
  assert.deepEqual(await rowsOf(grow, [[1], [1], [1], [1]], { limits: [50_000], requests }), ["300", "600", "900", "1200"]);
  assert.deepEqual(["get", "count", "entries"].filter((kind) => requests.includes(kind)), ["get"]);
});

test("a value is no longer the state once its function has ended, and the map cannot be used", async () => {
  let earlier;
  const handle = (_, context) => {
    earlier?.value.push("late");
    if (earlier) assert.throws(() => earlier.map.get("key"), /after its function had ended/);

    const map = context.use(MAP);
    earlier = { map, value: map.get("key") ?? map.set("key", []).get("key") };
    earlier.value.push("in time");
    context.emit(map.get("key").join());
  };
  assert.deepEqual(await rowsOf(handle, [[1], [1]]), ["in time", "in time,in time"]);
});
