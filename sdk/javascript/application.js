// The functions that the core calls: the interface `functions` of sdk/core/wit. All texts are JSON.

import { Args } from "./args.js";
import { Environment } from "./streams.js";

/** Stack frames of this SDK, which errors leave out. */
const OURS = /\/(sdk\/javascript|node_modules\/millrace)\//;

/** @param {unknown} error */
function described(error) {
  if (!(error instanceof Error)) return `the function threw ${JSON.stringify(error)}`;
  const isShown = (/** @type {string} */ line) => /^\s*at /.test(line) && !OURS.test(line) && !line.includes("(native)");
  const frames = (error.stack ?? "").split("\n").filter(isShown);
  return [`${error.name}: ${error.message}`, ...frames.map((line) => line.trimEnd())].join("\n");
}

/**
 * Runs a function. If it throws, rethrows the error as the text for the job's failure message.
 * @template T @param {() => T} run
 */
function guarded(run) {
  try {
    return run();
  } catch (error) {
    throw described(error);
  }
}

/**
 * Creates an application, which its component exports: `export const functions = application((env, args) => …)`.
 * @param {(env: Environment, args: Args) => void} describe
 */
export function application(describe) {
  if (typeof describe !== "function") {
    throw new TypeError("application() takes the function that describes the application");
  }
  /** @type {((input: any) => unknown)[]} */
  let functions = [];
  return {
    /** @param {string} context */
    build: (context) =>
      guarded(() => {
        const { args: given, parallelism } = JSON.parse(context);
        const [env, args] = [new Environment(parallelism), new Args(given)];
        describe(env, args);
        functions = env.plan.functions;
        return JSON.stringify({ name: env.plan.name, args: [...args.asked], steps: env.plan.steps, operators: env.operators });
      }),

    /** @param {number} number @param {string} input */
    call: (number, input) => guarded(() => JSON.stringify(functions[number](JSON.parse(input)))),
  };
}
