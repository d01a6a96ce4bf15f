// Finds the application among a module's exports. It may be just a function: the default export, `handle` or `handler`.
//
// Such a function is shorthand for an application that reads `--from`, calls it, and writes its results to `--to`.
// The uids below are documented and must not change: an application that uses them keeps the function's state.

import { application } from "./application.js";
import { streams } from "./connectors.js";
import { after, drain } from "./promises.js";

/** @typedef {import("./args.js").Args} Args */
/** @typedef {import("./calls.js").User} User */
/** @typedef {import("./contexts.js").Context} Context */

const SOURCE_UID = "input";
const FUNCTION_UID = "handle";
const SINK_UID = "output";

const USAGE = "--from stream:NAME [--key FIELD] --to stream:NAME";
const STREAM_PREFIX = "stream:";

/** What other platforms call the function. */
const OTHER_NAMES = ["lambdaHandler", "lambda_handler", "handleEvent", "main"];

/** Maximum depth at which `toJSON` is called. A record cannot be nested deeper. */
const DEPTH_MAX = 100;

const NEEDS_KEY = ["key", "state"];
const NEEDS_APPLICATION = ["setTimer", "setTimerAfter", "deleteTimer", "output", "use"];

/**
 * Returns the module's `functions`, or the application that its function stands for.
 * @param {Record<string, any> | undefined} exports @returns {ReturnType<typeof application>}
 */
export function applicationOf(exports) {
  if (typeof exports?.functions?.build === "function") return exports.functions;

  const handle = [exports?.handle, exports?.default, exports?.handler].find((found) => typeof found === "function");
  if (handle) return application((env, args) => describe(handle, env, args));

  const otherName = OTHER_NAMES.find((name) => typeof exports?.[name] === "function");
  const advice = otherName
    ? `To call \`${otherName}\` for each event, rename it to \`handle\``
    : "Write `export default function (event, context) {…}`, or `export const functions = application(…)`";
  throw new Error(`the application exports no \`functions\`, no default function and no \`handle\` or \`handler\`. ${advice}`);
}

/** @param {User} handle @param {import("./streams.js").Environment} env @param {Args} args */
function describe(handle, env, args) {
  if (handle.length > 2) {
    throw new Error("the function gets no callback: remove its third parameter, and return the result");
  }

  const source = streamName(args, "from");
  const sink = streamName(args, "to");
  const field = args.has("key") ? args.get("key") : undefined;
  const code = equivalent(source, field, sink);
  const advice = `Write an application instead. This one does the same, and keeps the state:\n\n${code}`;

  const [flag] = args.unasked;
  if (flag !== undefined) throw new Error(`a file that is only a function takes ${USAGE}, but not --${flag}. ${advice}`);

  const events = env.read(streams.json(source), { uid: SOURCE_UID });
  const grouped = field === undefined ? events : events.keyBy((event) => keyOf(event, field));
  const process = asProcessFunction(handle, limits(field !== undefined, advice));
  grouped.process(process, { uid: FUNCTION_UID }).write(streams.json(sink), { uid: SINK_UID });
}

/** @param {Args} args @param {string} flag */
function streamName(args, flag) {
  if (!args.has(flag)) throw new Error(`argument --${flag} is missing. A file that is only a function takes ${USAGE}`);

  const given = args.get(flag);
  if (!given.startsWith(STREAM_PREFIX) || given === STREAM_PREFIX) {
    throw new Error(`--${flag} has to be stream:NAME, but is '${given}'. For other connectors, export an application(…)`);
  }
  return given.slice(STREAM_PREFIX.length);
}

/**
 * Returns the code of the application that the flags stand for.
 * @param {string} source @param {string | undefined} field @param {string} sink
 */
function equivalent(source, field, sink) {
  const steps = [`.read(streams.json(${JSON.stringify(source)}), { uid: "${SOURCE_UID}" })`];
  if (field !== undefined) {
    const path = field.split(".").map((name) => `[${JSON.stringify(name)}]`);
    steps.push(`.keyBy((event) => event${path.join("")})`);
  }
  steps.push(`.process(handle, { uid: "${FUNCTION_UID}" }) // \`handle\` now has to pass its results to context.emit()`);
  steps.push(`.write(streams.json(${JSON.stringify(sink)}), { uid: "${SINK_UID}" });`);

  const body = steps.map((step) => `    ${step}\n`).join("");
  return `import { application, streams } from "millrace";\n\nexport const functions = application((env) => {\n  env\n${body}});`;
}

/** @param {any} value @param {string} name */
const hasField = (value, name) => typeof value === "object" && value !== null && Object.hasOwn(value, name);

/**
 * Returns a field of an event. Unless a field has the whole name, dots lead into nested objects.
 * @param {any} event @param {string} field
 */
function keyOf(event, field) {
  if (hasField(event, field)) return event[field];

  let value = event;
  for (const name of field.split(".")) {
    if (!hasField(value, name)) {
      throw new Error(`the event has no field '${field}', which --key names. Give every event that field, or change --key`);
    }
    value = value[name];
  }
  return value;
}

/**
 * Returns a copy in which objects are replaced by the results of their `toJSON`. Bytes stay, since a sink writes them as base64.
 * @param {any} given @param {string} name @returns {unknown}
 */
function withJsonForms(given, name, depth = 0) {
  if (depth > DEPTH_MAX) throw new TypeError(`a value contains itself, or is nested more than ${DEPTH_MAX} levels deep`);

  const value = typeof given?.toJSON === "function" && !ArrayBuffer.isView(given) ? given.toJSON(name) : given;
  if (typeof value !== "object" || value === null) return value;

  /** @type {(entry: [any, unknown]) => [any, unknown]} */
  const converted = ([key, item]) => [key, withJsonForms(item, String(key), depth + 1)];
  if (Array.isArray(value) || value instanceof Set) return Array.from(value, (item, at) => converted([at, item])[1]);
  if (value instanceof Map) return new Map(Array.from(value, converted));

  const isPlain = [Object.prototype, null].includes(Object.getPrototypeOf(value));
  return isPlain ? Object.fromEntries(Object.entries(value).map(converted)) : value;
}

/**
 * The record goes straight to a sink of JSON, so it need not keep its types. Most records do not need the conversion.
 * @param {Context} context @param {unknown} record @param {number} [timestamp]
 */
function emitAsJson(context, record, timestamp) {
  try {
    context.emit(record, timestamp);
  } catch {
    context.emit(withJsonForms(record, ""), timestamp);
  }
}

/** @param {User} handle @param {ProxyHandler<Context>} limited @returns {User} */
function asProcessFunction(handle, limited) {
  return (event, /** @type {Context} */ context) => {
    const { host } = context.batch;
    const emit = (/** @type {unknown} */ result) => {
      if (result !== undefined && result !== null) emitAsJson(context, result);
    };

    return after(handle(event, new Proxy(context, limited)), host, (result) => {
      const isGenerator = String(result?.[Symbol.toStringTag]).endsWith("Generator");
      return isGenerator ? drain(result, host, (record) => emitAsJson(context, record), emit) : emit(result);
    });
  };
}

/**
 * Makes a context refuse what would have no effect: state without a key, and timers and side outputs.
 * @param {boolean} hasKey @param {string} advice @returns {ProxyHandler<Context>}
 */
function limits(hasKey, advice) {
  /** @param {string | symbol} name */
  function check(name) {
    if (typeof name !== "string") return;

    if (!hasKey && NEEDS_KEY.includes(name)) {
      throw new TypeError(`context.${name} needs a key: add --key FIELD, to keep a state for each value of that field`);
    }
    if (NEEDS_APPLICATION.includes(name)) {
      throw new TypeError(`a file that is only a function cannot use context.${name}(). ${advice}`);
    }
  }

  // A context knows itself by its identity, so its accessors and methods must not get the proxy as `this`.
  return {
    get(context, name) {
      check(name);
      const value = Reflect.get(context, name);
      if (typeof value !== "function") return value;
      return name === "emit" ? emitAsJson.bind(undefined, context) : value.bind(context);
    },
    set(context, name, value) {
      check(name);
      return Reflect.set(context, name, value);
    },
  };
}
