// Runs applications in tests, without a cluster. Their functions run in this process, the rest in `millrace`.

import { spawn } from "node:child_process";
import { createInterface } from "node:readline";

/** @param {ReturnType<import("./application.js").application>} functions @param {any} options */
export async function run(functions, { args = [], inputs = {}, parallelism = 1, discardInstances, sinks, command }) {
  const [program, ...rest] = command ?? (process.env.MILLRACE_HARNESS ?? "millrace test-harness").split(" ");
  const core = spawn(program, rest, { stdio: ["pipe", "pipe", "inherit"] });
  const failed = new Promise((_, reject) => {
    core.on("error", (error) => reject(new Error(`cannot run ${program}, which has to be on the path: ${error.message}`)));
  });
  // Ignore write errors. If the program has exited, the code below reports that.
  core.stdin.on("error", () => {});
  const say = (/** @type {unknown} */ what) => core.stdin.write(`${JSON.stringify(what)}\n`);
  const answer = async () => {
    say({ args, inputs, parallelism, discardInstances, sinks });
    for await (const line of createInterface({ input: core.stdout })) {
      const { build, call, done, failed: why } = JSON.parse(line);
      if (done) return done.sinks;
      if (why !== undefined) throw new Error(why);
      try {
        say({ ok: build === undefined ? functions.call(call[0], call[1]) : functions.build(build) });
      } catch (error) {
        say({ error: String(error) });
      }
    }
    throw new Error(`${program} exited without a result`);
  };
  try {
    return await Promise.race([answer(), failed]);
  } finally {
    core.kill();
  }
}
