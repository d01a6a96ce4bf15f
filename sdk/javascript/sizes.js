// Tells the states that are cheap enough to be copied after each record, in a time that does not grow with their size.

import { byPrototype } from "./classes.js";

const { getPrototypeOf, prototype: OBJECT } = Object;
const { prototype: ARRAY } = Array;

/** Maximum number of values in a small state. */
export const VALUES_MAX = 64;

/** The objects that have more parts. Listing those again would take long. */
const large = new WeakSet();

/**
 * Returns what remains of a number of values, after those of one more.
 * @param {any} value @param {number} left @returns {number}
 */
function remaining(value, left) {
  if (typeof value !== "object" || value === null) return left - 1;
  if (large.has(value)) return -1;

  const prototype = getPrototypeOf(value);
  if (prototype !== OBJECT && prototype !== ARRAY) {
    if (value instanceof ArrayBuffer) return left - 1 - value.byteLength / 8;
    if (ArrayBuffer.isView(value)) return remaining(value.buffer, left);
    if (value instanceof Map || value instanceof Set) return value.size > left ? -1 : remaining([...value], left);
  }

  const registered = byPrototype.get(prototype);
  const parts = Array.isArray(value) ? value : registered?.hasForm ? [registered.encode(value)] : Object.values(value);
  if (parts.length > VALUES_MAX) left = -1;
  left--;
  for (let at = 0; at < parts.length && left >= 0; at++) {
    left = typeof parts[at] === "object" ? remaining(parts[at], left) : left - 1;
  }
  if (left < 0 && parts !== value && (registered?.hasForm || parts.length > VALUES_MAX)) large.add(value);
  return left;
}

/** @param {unknown} state */
export const isSmall = (state) => remaining(state, VALUES_MAX) >= 0;
