// Sources and sinks of the host: their names, options and record formats.

import { shown } from "./failures.js";
import { rememberOptions } from "./options.js";

const paths = (/** @type {string | string[]} */ path) => (Array.isArray(path) ? path : [path]);
const connector = (/** @type {string} */ name, /** @type {string} */ records, /** @type {object} */ options) => ({
  connector: name,
  records,
  options,
});

export const files = {
  lines: (/** @type {any} */ path) => connector("file", "text", { paths: paths(path), format: "lines" }),
  json: (/** @type {any} */ path) => connector("file", "json", { paths: paths(path), format: "json-lines" }),
  csv: (/** @type {any} */ path, /** @type {any} */ columns, /** @type {any} */ options) =>
    connector("file", "csv", { paths: paths(path), format: "csv", columns, ...options }),
  writeLines: (/** @type {any} */ path) => connector("file", "text", { path }),
  writeJson: (/** @type {any} */ path) => connector("file", "json", { path, suffix: ".jsonl" }),
  writeCsv: (/** @type {any} */ path) => connector("file", "csv", { path, suffix: ".csv" }),
};

rememberOptions(files, { csv: 2 });

/**
 * Returns a source or sink of the host by its name. The format may also precede the options, as in Python.
 * @param {string} name @param {any} [second] @param {any} [third]
 */
export function native(name, second, third) {
  const [options = {}, records = "text"] = typeof second === "string" ? [third, second] : [second, third];
  return connector(name, records, options);
}

/** @param {string} records @param {unknown} name @param {object} [options] */
function stream(records, name, options) {
  if (typeof name !== "string") throw new TypeError(`streams.${records}() takes the name of a stream, but got ${shown(name)}`);
  if (options && Object.hasOwn(options, "name")) {
    throw new TypeError(`streams.${records}() has no option 'name': pass an operator's name to read() or write()`);
  }
  return connector("stream", records, { name, ...options });
}

export const streams = {
  json: (/** @type {string} */ name, /** @type {any} */ options = {}) => stream("json", name, options),
  text: (/** @type {string} */ name, /** @type {any} */ options = {}) => stream("text", name, options),
};

rememberOptions(streams, { json: 1, text: 1 });
