// Sources and sinks whose code is the application's own, as a builder describes them. `custom-calls.js` runs them.

import { readerCalls, writerCalls } from "./custom-calls.js";
import { shown } from "./failures.js";
import { oneOf } from "./plan.js";
import { milliseconds } from "./windows.js";

/** @param {"source" | "sink"} kind @param {any} open @param {any} given @param {object} options Those of this kind. */
function custom(kind, open, { records = "json", secrets, ...others }, options) {
  const calls = kind === "source" ? readerCalls(open) : writerCalls(open);
  const [unknown] = Object.keys(others);
  if (unknown) throw new TypeError(`a custom ${kind} has no option '${unknown}'`);
  if (secrets !== undefined && !(Array.isArray(secrets) && secrets.every((name) => typeof name === "string"))) {
    throw new TypeError('`secrets` has to be a list of the names of secrets, such as ["password"]');
  }
  return {
    connector: "guest",
    records: oneOf(records, ["json", "text", "bytes"]),
    options: { secrets, ...options },
    kind,
    calls,
  };
}

/** @param {unknown} open @param {Record<string, any>} [options] */
export function customSource(open, { bounded, discoveryInterval, ...more } = {}) {
  if (typeof (bounded ?? false) !== "boolean")
    throw new TypeError(`\`bounded\` has to be true or false, but is ${shown(bounded)}`);
  const intervalMs = discoveryInterval === undefined ? undefined : milliseconds(discoveryInterval);
  return custom("source", open, more, { bounded: bounded ?? undefined, "discovery-interval": intervalMs });
}

/** @param {unknown} open @param {Record<string, any>} [options] */
export const customSink = (open, options = {}) => custom("sink", open, options, {});
