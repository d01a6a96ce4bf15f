// Answers the calls of SQL: see `sdk/core/PROTOCOL.md`. The SQL runtime checks the results against the declared type.

import { Verbatim } from "./checks.js";
import { Failure, described, shown } from "./failures.js";
import { checkGeneratorResult, reporter } from "./results.js";

/** Maximum depth of a result. */
const DEPTH_MAX = 100;

/** Returns whether parsing may have rounded an integer in these values. @param {any[]} values @returns {boolean} */
function hasUnsafeNumber(values) {
  const safeMax = Number.MAX_SAFE_INTEGER;
  for (let at = 0; at < values.length; at++) {
    const value = values[at];
    if (typeof value === "number") {
      if (value > safeMax || value < -safeMax) return true;
    } else if (typeof value === "object" && value !== null && hasUnsafeNumber(Object.values(value))) {
      return true;
    }
  }
  return false;
}

/** Parses JSON. Integers that a number may not hold become strings. @param {string} json */
function parsed(json) {
  let isInString = false;
  const quoted = json.replace(/\\.|"|-?\d[\d.eE+-]{15,}/g, (token) => {
    if (token === '"') isInString = !isInString;
    return isInString || token === '"' ? token : `"${token}"`;
  });
  return JSON.parse(quoted);
}

/** @typedef {(value: any) => unknown} Reader */

/** Returns the conversion of an argument that is not null, or of the text of a map's key. @param {any} type @returns {Reader} */
function readerOf(type) {
  switch (typeof type === "string" ? type : type[0]) {
    case "BOOLEAN":
      return (value) => value === true || value === "true";
    case "INT":
    case "DOUBLE":
      return Number;
    case "BIGINT":
      return BigInt;
    case "BYTES":
      return (value) => new Uint8Array(value);
    case "ARRAY": {
      const readItem = nullableReaderOf(type[1]);
      return (value) => value.map(readItem);
    }
    case "MAP": {
      const readKey = readerOf(type[1]);
      const readItem = nullableReaderOf(type[2]);
      return (value) => new Map(Object.entries(value).map(([key, item]) => [readKey(key), readItem(item)]));
    }
    case "ROW": {
      /** @type {[string, Reader][]} */
      const fields = type[1].map((/** @type {any[]} */ [name, field]) => [name, nullableReaderOf(field)]);
      return (value) => Object.fromEntries(fields.map(([name, read]) => [name, read(value[name])]));
    }
    default:
      return (value) => value;
  }
}

/** @param {any} type @returns {Reader} */
function nullableReaderOf(type) {
  const read = readerOf(type);
  return (value) => (value === null ? null : read(value));
}

/** @param {number} value */
function writtenNumber(value) {
  if (!Number.isFinite(value)) return `"${value}"`;
  if (Object.is(value, -0)) return "-0.0";
  // Such a number may have been rounded. With an exponent, it is not taken for a BIGINT.
  return Math.abs(value) > Number.MAX_SAFE_INTEGER ? value.toExponential() : String(value);
}

/** @param {unknown} key */
function writtenKey(key) {
  const text = written(key, 0);
  if (text === "null") throw new TypeError(`the key of a map cannot be ${key}`);
  return text.startsWith('"') ? text : JSON.stringify(text);
}

/** @param {any} value @param {number} depth @returns {string} */
function written(value, depth) {
  if (value === null || value === undefined) return "null";
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value === "number") return writtenNumber(value);
  if (typeof value === "bigint" || typeof value === "boolean") return String(value);
  if (typeof value !== "object") throw new TypeError(`SQL has no type for a ${typeof value}`);
  if (typeof value.then === "function") throw new TypeError("a function for SQL cannot be async");
  if (depth === DEPTH_MAX) throw new TypeError(`a result contains itself, or is nested more than ${DEPTH_MAX} levels deep`);
  if (value instanceof Date) return `"${value.toISOString()}"`;
  const inner = (/** @type {unknown} */ item) => written(item, depth + 1);
  if (Symbol.iterator in value && !(value instanceof Map)) return `[${Array.from(value, inner)}]`;
  if (typeof value.toJSON === "function") return inner(value.toJSON());
  const entries = value instanceof Map ? [...value] : Object.entries(value);
  return `{${entries.map(([key, item]) => `${writtenKey(key)}:${inner(item)}`)}}`;
}

/**
 * Yields a generator's rows, and checks its return value.
 * @param {Generator} rows @param {import("./results.js").Report} report
 */
function* checkedRows(rows, report) {
  checkGeneratorResult(yield* rows, report);
}

/**
 * Returns the function that maps the arguments of many calls to a line for each result. A table is written as any other iterable.
 * @param {string} name @param {(...values: any[]) => any} function_
 * @returns {import("./calls.js").Wrapped}
 */
export function answering(name, function_, edition = 2026) {
  if (typeof function_ !== "function") throw new TypeError(`the SQL function ${name} is ${shown(function_)}, not a function`);
  const report = reporter(edition, `the SQL function ${name}`);

  return (batch, { text }) => {
    const { count, types } = batch;
    const mayBeRounded = types.flat(Infinity).includes("BIGINT") && hasUnsafeNumber(batch.arguments);
    const values = mayBeRounded ? parsed(text()).arguments : batch.arguments;
    const readers = types.map(readerOf);
    const width = readers.length;

    const given = [];
    const lines = [];
    for (let call = 0; call < count; call++) {
      const first = call * width;
      try {
        for (let at = 0; at < width; at++) {
          const value = values[first + at];
          given[at] = value === null ? null : readers[at](value);
        }

        const result = function_.apply(undefined, given);
        const isGenerator = typeof result === "object" && result?.[Symbol.toStringTag] === "Generator";
        lines[call] = written(isGenerator ? checkedRows(result, report) : result, 0);
      } catch (error) {
        const failed = shown(values.slice(first, first + width));
        throw new Failure(`${described(error)}\nIn the SQL function ${name}, with the arguments ${failed}`);
      }
    }
    return new Verbatim(lines.join("\n"));
  };
}
