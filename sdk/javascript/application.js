// The functions that the core calls: the interface `functions` of sdk/core/wit. All texts are JSON.

import { Args } from "./args.js";
import { exactValues } from "./exact.js";
import { Verbatim } from "./checks.js";
import { described } from "./failures.js";
import { after, isPromise } from "./promises.js";
import { Environment } from "./streams.js";
import { mayHaveTags, thaw } from "./tags.js";
import { jsonValues } from "./values.js";

/** @typedef {import("./promises.js").Host} Host */

/** For callers that have no services. @type {Host} */
const NO_HOST = {
  request() {
    throw new Error("named states need a newer `millrace`: build the project with the one that this SDK came from");
  },
};

/**
 * Runs a function. If it fails, throws the text for the job's failure message.
 * @param {() => any} run @returns {string | Promise<string>}
 */
function guarded(run) {
  try {
    const result = run();
    return isPromise(result) ? result.catch((/** @type {unknown} */ error) => Promise.reject(described(error))) : result;
  } catch (error) {
    throw described(error);
  }
}

/**
 * Creates an application, which its component exports: `export const functions = application((env, args) => …)`.
 * @param {(env: Environment, args: Args) => unknown} describe
 */
export function application(describe) {
  if (typeof describe !== "function") {
    throw new TypeError("application() takes the function that describes the application");
  }
  /** @type {import("./calls.js").Wrapped[]} */
  let functions = [];
  return {
    /** @param {string} context @param {Host} host */
    build: (context, host = NO_HOST) =>
      guarded(() => {
        const { args: given, parallelism, hasExactValues = false } = JSON.parse(context);
        const [env, args] = [new Environment(parallelism, hasExactValues ? exactValues : jsonValues()), new Args(given)];
        return after(describe(env, args), host, () => {
          functions = env.plan.finish();
          const plan = { name: env.plan.name, args: [...args.asked], steps: env.plan.steps, operators: env.operators };
          return JSON.stringify({ ...plan, hasExactValues, tagsLongIntegers: hasExactValues });
        });
      }),

    /** @param {number} number @param {string} input @param {Host} host */
    call: (number, input, host = NO_HOST) => callOf(functions[number], input, host),

    /** For a test that runs beside others: an application holds the functions of its last build. @returns {any} */
    copy: () => application(describe),
  };
}

/** Answers one call of the core. @param {import("./calls.js").Wrapped} function_ @param {string} input @param {Host} host */
export function callOf(function_, input, host = NO_HOST) {
  return guarded(() => {
    const { request, requestLater, wait } = host;
    const call = { request, requestLater, wait, text: input, thaw: mayHaveTags(input) ? thaw : untagged };
    return after(function_(JSON.parse(input), call), host, textOf);
  });
}

/** @param {unknown} reply */
const textOf = (reply) => (reply instanceof Verbatim ? reply.text : JSON.stringify(reply));

/** @param {unknown} parsed */
const untagged = (parsed) => parsed;
