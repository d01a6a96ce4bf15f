// A thread that passes lines between a test and `millrace`. The test's own thread blocks while it waits for an entry of a
// state, so it could not read a pipe.

import { spawn } from "node:child_process";
import { workerData } from "node:worker_threads";

const { command, port, answered } = workerData;
const [program, ...rest] = command;

/** @param {string} line */
function pass(line) {
  port.postMessage(line);
  Atomics.store(answered, 0, 1);
  Atomics.notify(answered, 0);
}

const core = spawn(program, rest, { stdio: ["pipe", "pipe", "inherit"] });
core.on("error", (error) =>
  pass(JSON.stringify({ failed: `cannot run ${program}, which has to be on the path: ${error.message}` })),
);
core.on("close", () => pass(JSON.stringify({ failed: `${program} exited without a result` })));
// If the program has exited, the handler above reports that.
core.stdin.on("error", () => {});
// `readline` of newer versions of Node.js also splits at U+2028, which JSON does not escape.
let begun = "";
core.stdout.setEncoding("utf8").on("data", (/** @type {string} */ text) => {
  const lines = text.split("\n");
  lines[0] = begun + lines[0];
  begun = lines.pop() ?? "";
  lines.forEach(pass);
});
port.on("message", (/** @type {string} */ line) => core.stdin.write(`${line}\n`));
port.on("close", () => core.kill());
