// Passes the core's calls, each a list of a verb and its arguments, to a reader or writer of the application, and checks the
// results. `sdk/wit/connector/connector.wit` says what the verbs mean.

import { connect } from "./connection.js";
import { blameHere, shown } from "./failures.js";
import { awaited } from "./promises.js";
import { milliseconds } from "./windows.js";

/** @typedef {import("./calls.js").Call} Call */
/** @typedef {import("./values.js").Values} Values */
/** @typedef {Record<string, (result: any, values: Values) => unknown>} Verbs Each converts the result of its method. */

/** The longest wait that the contract can express. */
const WAIT_MS_MAX = 2 ** 32 - 1;

const nothing = () => null;

/** @param {string} method @param {string} expected @param {unknown} found */
const wrong = (method, expected, found) => new TypeError(`${method}() has to return ${expected}, but returned ${shown(found)}`);

/** @param {string} method @param {unknown} found */
function strings(method, found) {
  if (Array.isArray(found) && [...found].every((item) => typeof item === "string")) return found;
  throw wrong(method, "a list of strings", found);
}

/** @param {any} found @param {Values} values */
function polled(found, values) {
  if (!Array.isArray(found?.records)) throw wrong("poll", "{ records, offset } with a list of records", found);
  const { records, offset, status = records.length > 0 ? "more" : "idle", wait, ...others } = found;
  const [unknown] = Object.keys(others);
  if (unknown) throw new TypeError(`the result of poll() has no field '${unknown}': use records, offset, status and wait`);
  if (typeof offset !== "string") {
    throw new TypeError(`poll() returned the offset ${shown(offset)}, not a string: use String() or JSON.stringify()`);
  }
  if (!["more", "idle", "finished"].includes(status)) throw wrong("poll", 'the status "more", "idle" or "finished"', status);
  const waitMs = wait === undefined || status !== "idle" ? undefined : Math.min(milliseconds(wait), WAIT_MS_MAX);
  return { records: Array.from(records, (record) => values.record(record)), offset, status, waitMs };
}

/** @param {unknown} found */
function backlog(found) {
  if (found === undefined || found === null) return null;
  const count = typeof found === "number" || typeof found === "bigint" ? Number(found) : NaN;
  if (Number.isSafeInteger(count) && count >= 0) return count;
  throw wrong("backlog", "a non-negative integer, or null", found);
}

/** @param {unknown} found */
function prepared(found) {
  if (typeof (found ?? "") === "string") return found ?? "";
  throw new TypeError(`prepare() returned ${shown(found)}, not a string: use JSON.stringify(), or return nothing`);
}

/** @type {Verbs} */
const READER = { tick: nothing, splits: (found) => strings("splits", found), poll: polled, checkpointed: nothing, backlog };

/** @type {Verbs} */
const WRITER = {
  tick: nothing,
  write: nothing,
  prepare: prepared,
  commit: nothing,
  recover: (found) => strings("recover", found),
  abort: nothing,
};

/** The results of absent methods, if they are not `undefined`. @type {Record<string, unknown>} */
const DEFAULTS = { splits: [""], recover: [] };

/** @param {object} about The subtask and its attempt. @param {Call} call */
const contextOf = (about, call) => ({
  ...about,
  /** @param {string} name */
  secret(name) {
    if (typeof name !== "string") throw new TypeError(`secret() needs the name of a secret, but got ${shown(name)}`);
    return JSON.parse(call.request(JSON.stringify({ secret: name })));
  },
  connect: (/** @type {string} */ host, /** @type {number} */ port) => connect(call, host, port),
});

/**
 * @param {unknown} open @param {string} required The method that has no default. @param {Verbs} verbs
 * @returns {(values: Values) => import("./calls.js").Wrapped} Makes the function of one step, which has its own object.
 */
function calls(open, required, verbs) {
  if (typeof open !== "function") {
    throw new TypeError(`a connector needs a function that returns an object with ${required}(), but got ${shown(open)}`);
  }
  const blame = blameHere();
  return (values) => {
    /** @type {any} */
    let opened;
    const keep = (/** @type {any} */ found) => {
      // The object is not shown, since it may hold a secret.
      if (typeof found?.[required] !== "function") {
        throw new TypeError(`the function that opens the connector has to return an object with the method ${required}()`);
      }
      opened = found;
      return null;
    };
    /** @param {any[]} input @param {Call} call */
    const start = ([verb, ...given], call) => {
      if (verb === "open") {
        opened = undefined;
        return open(contextOf(given[0], call));
      }
      if (!Object.hasOwn(verbs, verb)) throw new Error(`this SDK does not know the call '${verb}': run \`millrace update-sdk\``);
      if (!opened) throw new Error("the connector is not open");
      return opened[verb] === undefined ? DEFAULTS[verb] : opened[verb](...call.thaw(given));
    };
    return (input, call) => {
      const [verb, first] = input;
      const finish = (/** @type {unknown} */ result) => (verb === "open" ? keep(result) : verbs[verb](result, values));
      const blamed = (/** @type {unknown} */ error) => blame(error, "call", verb === "write" ? [verb, first] : input);
      return awaited(() => start(input, call), call, finish, blamed);
    };
  };
}

export const readerCalls = (/** @type {unknown} */ open) => calls(open, "poll", READER);
export const writerCalls = (/** @type {unknown} */ open) => calls(open, "write", WRITER);
