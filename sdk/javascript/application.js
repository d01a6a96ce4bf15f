// The functions that the core calls: the interface `functions` of sdk/core/wit. All texts are JSON.

import { Args } from "./args.js";
import { chainOf } from "./chains.js";
import { exactValues } from "./exact.js";
import { Verbatim } from "./checks.js";
import { described } from "./failures.js";
import { after, isPromise } from "./promises.js";
import { Environment } from "./streams.js";
import { mayHaveTags, thaw } from "./tags.js";
import { jsonValues } from "./values.js";

/** @typedef {import("./promises.js").Host} Host */
/** @typedef {import("./calls.js").Wrapped} Wrapped */
/** @typedef {{ parsed: unknown, hasTags: boolean, text(): string }} Input */

/** The optional parts of `sdk/core/PROTOCOL.md` that this SDK implements. */
const TAKEN_OFFERS = ["collections", "timerBatches"];

/** For callers that have no services. @type {Host} */
const NO_HOST = {
  request() {
    throw new Error("named states need a newer `millrace`: build the project with the one that this SDK came from");
  },
};

/** @returns {import("./calls.js").Instance} */
const emptyInstance = () => ({ functions: [], chains: new Map(), caches: new Map() });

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
  // The caches outlive a build, because a test builds again whenever it replaces one of its instances.
  const instance = emptyInstance();
  return {
    /** @param {string} context @param {Host} host */
    build: (context, host = NO_HOST) =>
      guarded(() => {
        const { args: given, parallelism, hasExactValues = false, edition, takesLines, offers } = JSON.parse(context);
        if (!takesLines) throw new Error("this SDK needs a newer `millrace`: use the one that the SDK came from");

        const values = hasExactValues ? exactValues(edition, host.isTest) : jsonValues(edition);
        const [env, args] = [new Environment(parallelism, values), new Args(given)];
        return after(describe(env, args), host, () => {
          instance.functions = env.plan.finish();
          instance.chains.clear();
          const chain = env.plan.register((input, call) => chainOf(input, values, call, false).run(input.records));
          const plan = { name: env.plan.name, args: [...args.asked], steps: env.plan.steps, operators: env.operators };
          const takes = offers?.filter((/** @type {string} */ offer) => TAKEN_OFFERS.includes(offer));
          return JSON.stringify({ ...plan, chain, takes, hasExactValues, tagsLongIntegers: hasExactValues });
        });
      }),

    /** @param {number} number @param {string} input @param {Host} host */
    call: (number, input, host = NO_HOST) =>
      callOf(/** @type {Wrapped} */ (instance.functions[number]), input, host, instance),

    /** For the runtime, which reads the input itself. @param {number} number @param {Input} input @param {Host} host */
    callParsed: (number, input, host) => answer(/** @type {Wrapped} */ (instance.functions[number]), input, host, instance),

    /** Each test needs its own copy, because an application holds functions and decoded state. @returns {any} */
    copy: () => application(describe),
  };
}

/** Answers one call of the core. @param {Wrapped} function_ @param {string} text @param {Host} host */
export function callOf(function_, text, host = NO_HOST, instance = emptyInstance()) {
  return answer(function_, { parsed: JSON.parse(text), hasTags: mayHaveTags(text), text: () => text }, host, instance);
}

/** @param {Wrapped} function_ @param {Input} input @param {Host} host @param {import("./calls.js").Instance} instance */
function answer(function_, { parsed, hasTags, text }, host, { functions, chains, caches }) {
  const { request, requestLater, wait } = host;
  const call = { request, requestLater, wait, functions, chains, caches, text, hasTags, thaw: hasTags ? thaw : untagged };
  return guarded(() => after(function_(parsed, call), host, textOf));
}

/** @param {unknown} reply */
const textOf = (reply) => (reply instanceof Verbatim ? reply.text : JSON.stringify(reply));

/** @param {unknown} parsed */
const untagged = (parsed) => parsed;
