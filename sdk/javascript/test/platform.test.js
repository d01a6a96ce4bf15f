// Compares the built component with Node.js.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setFlagsFromString } from "node:v8";

import { run } from "../testing.js";
import { functions } from "./app.js";
import { REFUSALS, USES, outcome } from "./platform.js";
import { serveRequests } from "./requests-server.js";
import { SCENARIOS } from "./requests.js";
import { spelled } from "./samples.js";

// The component's time zone.
process.env.TZ = "UTC";
// Some of the patterns crash Node.js 20 if it compiles them.
setFlagsFromString("--regexp-interpret-all");

const SEED = Number(process.env.MILLRACE_SEED ?? 1);
const ROUNDS = process.env.MILLRACE_ACCEPTANCE ? 300 : 30;
/** The uses with the most combinations get more rounds. */
const WEIGHTS = {
  dateFormat: 20,
  numbers: 15,
  longIntegers: 10,
  order: 5,
  decoding: 5,
  dateMethods: 3,
  dateParsing: 10,
  patterns: 30,
  jsonWriting: 10,
  jsonReading: 10,
  copying: 10,
  isoTimes: 10,
  localSetters: 5,
  localConstruction: 5,
  localParsing: 5,
};

const seedsOf = (name) => Array.from({ length: ROUNDS * (WEIGHTS[name] ?? 1) }, (_, round) => SEED * 1_000_003 + round * 7_919);

async function built(records, { origin = "", ...options }) {
  const args = ["--case", "platform", "--origin", origin];
  const { out } = await run(functions, { args, inputs: { in: { json: records } }, sinks: ["out"], built: true, ...options });
  return (wanted) =>
    out
      .map((row) => JSON.parse(row))
      .filter(([name]) => name === wanted)
      .map(([, ...rest]) => rest);
}

/** The component accepts some patterns that Node.js 20 rejects, and rejects a lookbehind together with strings in a class. */
function isExpectedDifference(node, component) {
  const isRejected = (result) => result.endsWith('"SyntaxError")');
  return isRejected(node) || (isRejected(component) && /\(\?<[=!]/.test(node) && /\\q\{|RGI_/.test(node));
}

test(`the component does what Node.js does: seed ${SEED}`, async (context) => {
  const origin = await serveRequests(context);
  const uses = Object.keys(USES).flatMap((name) => seedsOf(name).map((seed) => [name, seed]));
  const others = [
    ...Object.keys(REFUSALS).map((name) => ["refusal", name]),
    ...Object.keys(SCENARIOS).map((name) => ["scenario", name]),
    ["overlap", 0],
    ["posixZone", "CET-1CEST,M3.5.0,M10.5.0/3"],
    ["log", 0],
    ...Array.from({ length: 8 }, () => ["random", 0]),
  ];
  const rowsOf = await built([...uses, ...others], { origin, origins: [origin], parallelism: 2, discardInstances: 1 });

  for (const name of Object.keys(USES)) {
    await context.test(name, async () => {
      const found = new Map(rowsOf(name));
      const differences = [];
      for (const seed of seedsOf(name)) {
        const node = await outcome(name, seed, origin);
        if (name === "patterns" && isExpectedDifference(node, found.get(seed))) continue;
        if (found.get(seed) !== node) differences.push(`seed ${seed}\n  Node.js:   ${node}\n  component: ${found.get(seed)}`);
      }
      assert.ok(differences.length === 0, `${differences.length} differ:\n${differences.slice(0, 5).join("\n")}`);
      assert.ok([...found.values()].filter((text) => !text.startsWith("throws")).length > found.size / 5, "most uses throw");
    });
  }
  for (const [name, scenario] of Object.entries(SCENARIOS)) {
    await context.test(name, async () => assert.equal(new Map(rowsOf("scenario")).get(name), spelled(await scenario(origin))));
  }
  await context.test("requests are sent one at a time and in order, even if nobody awaits them", () => {
    assert.deepEqual(rowsOf("overlap"), [[0, ["begun", "ended", "begun", "ended", "begun", "ended"]]]);
  });
  await context.test("TZ may be a POSIX rule", () => {
    const [[, midnights]] = rowsOf("posixZone");
    assert.deepEqual(midnights, ["2023-12-31T23:00:00.000Z", "2024-06-30T22:00:00.000Z"]);
  });
  await context.test("what it cannot do is refused", () => {
    const found = new Map(rowsOf("refusal"));
    for (const [name, [message]] of Object.entries(REFUSALS)) assert.match(found.get(name), message);
  });
  await context.test("console.log returns", () => assert.deepEqual(rowsOf("log"), [[0, "undefined"]]));
  await context.test("subtasks and jobs draw different numbers", () =>
    assert.equal(new Set(rowsOf("random").map(String)).size, 8),
  );
});

test("without exact values, localeCompare never fails, and calls without a locale keep their results", async () => {
  const rowsOf = await built([["lenient", 0]], { values: "json" });
  assert.deepEqual(rowsOf("lenient"), [[0, [-1, -1, 1, "01/01/1970"]]]);
});
