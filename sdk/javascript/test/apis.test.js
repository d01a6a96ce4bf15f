// Compares the runtime's modules of Node.js with Node.js itself, on seeded random input.

import assert from "node:assert/strict";
import { test } from "node:test";

import { thaw } from "../tags.js";
import { run } from "../testing.js";
import { jsonValues } from "../values.js";
import { REFUSALS, TASKS, USES } from "./apis/uses.js";
import { functions } from "./app.js";

const SEED = Number(process.env.MILLRACE_SEED ?? 1);
const ROUNDS = process.env.MILLRACE_ACCEPTANCE ? 300 : 30;
const SEEDS = Array.from({ length: ROUNDS }, (_, round) => SEED * 1_000_003 + round * 7_919);

const WORDS = ["ab", "x", "ac", "ad"];

/** A sink of JSON gets a Buffer as base64. */
const APPENDED = [
  ["61", "6162", null, btoa("ab")],
  ["61", "6163", "6162", btoa("abac")],
  ["61", "6164", "61626163", btoa("abacad")],
  ["78", "78", null, btoa("x")],
];

async function runApplication(tasks, built) {
  const inputs = { tasks: { json: tasks }, words: { text: WORDS } };
  const rows = await run(functions, {
    args: ["--case", "apis"],
    inputs,
    sinks: ["results", "appended"],
    built,
    discardInstances: 1,
  });
  const parsed = (sink) => rows[sink].map((row) => JSON.parse(row));
  return { results: new Map(parsed("results")), appended: parsed("appended").sort() };
}

test(`the component's modules of Node.js do what those of Node.js do: seed ${SEED}`, async (context) => {
  const compressedByNode = await Promise.all(SEEDS.map(TASKS.compress));
  const tasks = [
    ...Object.keys(USES).flatMap((name) => SEEDS.map((seed) => [`${name} ${seed}`, "use", name, seed])),
    ...SEEDS.map((seed) => [`compress ${seed}`, "compress", seed]),
    ...SEEDS.map((seed, at) => [`decompress ${seed}`, "decompress", seed, compressedByNode[at]]),
    ...Object.keys(REFUSALS).map((name) => [`refuse ${name}`, "refuse", name]),
  ];
  const { results, appended } = await runApplication(tasks, true);

  for (const name of Object.keys(USES)) {
    await context.test(name, async () => {
      for (const seed of SEEDS) {
        const [inNode, inComponent] = [await TASKS.use(name, seed), results.get(`${name} ${seed}`)];
        assert.doesNotMatch(inNode, /^fails/);
        assert.ok(inComponent === inNode, `seed ${seed}\n  Node.js:   ${inNode}\n  component: ${inComponent}`);
      }
    });
  }

  await context.test("each decompresses what the other has compressed", async () => {
    for (const [at, seed] of SEEDS.entries()) {
      const { content } = compressedByNode[at];
      assert.equal(results.get(`decompress ${seed}`), content);
      assert.equal(await TASKS.decompress(seed, results.get(`compress ${seed}`)), content);
    }
  });

  await context.test("what the component lacks is refused by its name", () => {
    for (const [name, [message]] of Object.entries(REFUSALS)) assert.match(results.get(`refuse ${name}`), message);
  });

  await context.test("a Buffer stays a Buffer as a record, a key and a state", () => assert.deepEqual(appended, APPENDED));
});

test("a Buffer stays a Buffer as a record, a key and a state in Node.js too", async () => {
  assert.deepEqual((await runApplication([], false)).appended, APPENDED);
});

test("without exact values, a Buffer becomes its JSON unless a connector has bytes", () => {
  const values = jsonValues();
  const record = { id: Buffer.from("ab") };
  assert.deepEqual(values.record(record), JSON.parse(JSON.stringify(record)));

  values.keepsBytes = true;
  assert.deepEqual(thaw(values.record(record)), record);
});
