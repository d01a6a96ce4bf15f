// Runs applications in tests. Their functions run in this process and the rest in `millrace`, or all in a cluster.

import { once } from "node:events";
import { MessageChannel, Worker, receiveMessageOnPort } from "node:worker_threads";

/** Maximum wait for the answer about a state. */
const REQUEST_TIMEOUT_MS = 60_000;

const SDK = new URL(".", import.meta.url).href;

/** Leaves out the stack frames of this SDK, of packages and of Node.js. @param {unknown} failure */
function told(failure) {
  const isOurs = (/** @type {string} */ line) => line.includes(SDK) && !line.split(SDK)[1].includes("/");
  const isHidden = (/** @type {string} */ line) =>
    isOurs(line) || /\/node_modules\/|[ (]node:|\((<anonymous>|index \d+)\)$/.test(line);
  const lines = String(failure).split("\n");
  // JSON with half a surrogate pair is no text for the core.
  return Buffer.from(lines.filter((line) => !(/^\s+at /.test(line) && isHidden(line))).join("\n")).toString();
}

/** @param {any} input */
function encoded(input) {
  return input.bytes ? { bytes: input.bytes.map((/** @type {Uint8Array} */ row) => Buffer.from(row).toString("base64")) } : input;
}

/** Returns the first line for `millrace` (`sdk/core/src/harness/run.rs`). @param {any} options */
function runOf({ inputs = {}, values, args, parallelism, discardInstances, batch, lookups, built, origins, sinks }) {
  if (![undefined, "json", "exact"].includes(values)) throw new TypeError('`values` has to be "json" or "exact"');
  const rows = Object.fromEntries(Object.entries(inputs).map(([name, input]) => [name, encoded(input)]));
  const run = { args, inputs: rows, parallelism, discardInstances, batch, lookups, built, origins, sinks };
  // `JSON.stringify` refuses a BigInt, which stands for a long integer in the source's JSON.
  const marked = (/** @type {string} */ _, /** @type {unknown} */ value) =>
    typeof value === "bigint" ? `\ufdd1${value}\ufdd1` : value;
  return JSON.stringify({ ...run, hasExactValues: values && values === "exact" }, marked).replace(/"\ufdd1(-?\d+)\ufdd1"/g, "$1");
}

/** @param {ReturnType<import("./application.js").application>} functions @param {any} options */
async function runNow(functions, options) {
  const first = runOf(options);
  const command = options.command ?? (process.env.MILLRACE_HARNESS ?? "millrace test-harness").split(" ");
  const { port1: core, port2: port } = new MessageChannel();
  const answered = new Int32Array(new SharedArrayBuffer(4));
  const workerData = { command, port, answered };
  const relay = new Worker(new URL("testing-relay.js", SDK), { workerData, transferList: [port], execArgv: [] });
  const exited = once(relay, "exit");
  const request = (/** @type {string} */ text) => {
    Atomics.store(answered, 0, 0);
    core.postMessage(JSON.stringify({ request: text }));
    const deadline = Date.now() + REQUEST_TIMEOUT_MS;
    let answer;
    while (!(answer = receiveMessageOnPort(core)) && Date.now() < deadline) {
      Atomics.wait(answered, 0, 0, deadline - Date.now());
      Atomics.store(answered, 0, 0);
    }
    const { ok, error, failed = "`millrace` does not answer" } = JSON.parse(answer?.message ?? "{}");
    if (ok === undefined) throw new Error(error ?? failed);
    return ok;
  };
  try {
    for (let line = first; ;) {
      core.postMessage(line);
      const [message] = await once(core, "message");
      const { build, call, done, failed } = JSON.parse(message);
      if (done) return done.sinks;
      if (failed !== undefined) throw new Error(failed);
      // If nothing can settle a function's promise, Node.js then says so instead of waiting for ever.
      relay.unref();
      try {
        const host = { request };
        line = JSON.stringify({ ok: await (call ? functions.call(call[0], call[1], host) : functions.build(build, host)) });
      } catch (error) {
        line = JSON.stringify({ error: told(error) });
      }
      relay.ref();
    }
  } finally {
    core.close();
    await exited;
  }
}

/** Runs take turns, because an application holds the functions of its last build. @type {Promise<unknown>} */
let last = Promise.resolve();

/** @type {typeof runNow} */
export function run(functions, options) {
  const rows = last.then(() => runNow(functions, options));
  last = rows.catch(() => {});
  return rows;
}
