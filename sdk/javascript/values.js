// Freezes values without `values = "exact"`: each becomes what `JSON.stringify` makes of it, unless that loses its contents.

import { toBase64 } from "./base64.js";
import { copyPlain } from "./codec.js";
import { bufferTag, copyOf, escaped, isBuffer, put, tag } from "./tags.js";

/**
 * Turns values into copies that JSON can hold, so that later changes do not reach them.
 * @typedef {object} Values
 * @property {number} edition
 * @property {boolean} isExact
 * @property {boolean} isShared Whether functions pass objects on, and change state in place, without a copy.
 * @property {boolean} [findsSharing] Whether a test fails if states share an object.
 * @property {boolean} [keepsBytes] Set if a connector has bytes, which no program from before such connectors uses.
 * @property {(value: unknown) => unknown} record
 * @property {(value: unknown) => unknown} key
 * @property {(value: unknown) => unknown} state
 * @property {(state: object) => boolean} isCopied Whether a state can be copied after each record, and not only after a call.
 * @property {(state: unknown, previous?: unknown, isInWindow?: boolean) => unknown} kept Returns a state as the next record
 *   gets it, in this batch or another. `previous` is the state that this record got.
 */

/** Below this depth, `JSON.stringify` takes over, which also finds cycles. */
const CHECKED_DEPTH_MAX = 100;

const ADVICE = 'convert it, or set values = "exact" in millrace.toml';

/** @returns {Values} */
export function jsonValues(edition = 2026) {
  /** @param {any} given @param {string} name @param {string} role @param {number} depth @returns {unknown} */
  function frozen(given, name, role, depth) {
    let value = given;
    if (typeof given?.toJSON === "function" && typeof given.then !== "function") {
      if (values.keepsBytes && isBuffer(given)) return bufferTag(given);
      value = given.toJSON(name);
    }
    if (typeof value === "string" || typeof value === "boolean" || value === null) return value;
    if (typeof value === "number") {
      // JSON has no -0.
      if (value - value === 0) return value + 0;
      if (role === "record") return null;
      throw new TypeError(`${value} in a ${role} would become null: ${ADVICE}`);
    }
    if (typeof value === "bigint") throw new TypeError(`JSON has no BigInt: ${ADVICE}`);
    if (typeof value !== "object") return undefined;
    if (depth === CHECKED_DEPTH_MAX) return JSON.parse(JSON.stringify(value));
    if (Array.isArray(value)) {
      const items = [];
      for (let at = 0; at < value.length; at++) {
        const item = value[at];
        items.push(typeof item === "string" ? item : (frozen(item, `${at}`, role, depth + 1) ?? null));
      }
      return items;
    }
    if (Object.getPrototypeOf(value) !== Object.prototype) {
      if (value instanceof Map || value instanceof Set) {
        throw new TypeError(`a ${value instanceof Map ? "Map" : "Set"} in a ${role} would become {}: ${ADVICE}`);
      }
      if (typeof value.then === "function") throw new TypeError("a promise cannot be part of a value: await it first");
      if (values.keepsBytes && value instanceof Uint8Array) return tag("bytes", toBase64(value));
      if (value instanceof Number || value instanceof String || value instanceof Boolean) {
        return frozen(value.valueOf(), name, "record", depth);
      }
    }
    /** @type {Record<string, unknown>} */
    const fields = {};
    const names = Object.keys(value);
    for (let at = 0; at < names.length; at++) {
      const field = names[at];
      const item = value[field];
      const isJson = typeof item === "string" || (typeof item === "number" && item / item === 1);
      const copy = isJson ? item : frozen(item, field, role, depth + 1);
      if (copy !== undefined) put(fields, field, copy);
    }
    return escaped(fields);
  }

  const as = (/** @type {string} */ role) => (/** @type {unknown} */ value) =>
    copyPlain(value) ?? frozen(value, "", role, 0) ?? null;
  /** @type {Values} */
  const values = {
    edition,
    isExact: false,
    isShared: false,
    record: as("record"),
    key: as("key"),
    state: as("state"),
    isCopied: () => true,
    kept: (state) => copyPlain(state) ?? copyOf(state, values.state) ?? undefined,
  };
  return values;
}
