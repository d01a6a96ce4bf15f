// Runs applications in tests. Their functions run in this process and the rest in `millrace`, or all in a cluster.

import { serve } from "./testing-harness.js";

export { checkSink, checkSource } from "./testing-connectors.js";

/** @param {any} input */
function encoded(input) {
  return input.bytes ? { bytes: input.bytes.map((/** @type {Uint8Array} */ row) => Buffer.from(row).toString("base64")) } : input;
}

/** Returns the first line for `millrace` (`sdk/core/src/harness/run.rs`). @param {any} options */
function runOf({ inputs = {}, values, args, parallelism, discardInstances, batch, lookups, tables, built, origins, sinks }) {
  if (![undefined, "json", "exact"].includes(values)) throw new TypeError('`values` has to be "json" or "exact"');
  const rows = Object.fromEntries(Object.entries(inputs).map(([name, input]) => [name, encoded(input)]));
  const run = { args, inputs: rows, parallelism, discardInstances, batch, lookups, tables, built, origins, sinks };
  // `JSON.stringify` refuses a BigInt, which stands for a long integer in the source's JSON.
  const marked = (/** @type {string} */ _, /** @type {unknown} */ value) =>
    typeof value === "bigint" ? `\ufdd1${value}\ufdd1` : value;
  return JSON.stringify({ ...run, hasExactValues: values && values === "exact" }, marked).replace(/"\ufdd1(-?\d+)\ufdd1"/g, "$1");
}

/** @param {ReturnType<import("./application.js").application>} functions @param {any} options */
async function runNow(functions, options) {
  return (await serve(options.capture ? JSON.stringify(options) : runOf(options), functions, options.command)).sinks;
}

/** Runs take turns, because an application holds the functions of its last build. @type {Promise<unknown>} */
let last = Promise.resolve();

/** @type {typeof runNow} */
export function run(functions, options) {
  const rows = last.then(() => runNow(functions, options));
  last = rows.catch(() => {});
  return rows;
}

/** @param {Parameters<typeof run>[0]} functions @param {string} capture */
export function replay(functions, capture) {
  return run(functions, { capture });
}
