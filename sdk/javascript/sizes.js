// Tells the states that are cheap enough to be copied after each record, in a time that does not grow with their size.

import { byPrototype } from "./classes.js";

/** Maximum number of values in a small state. */
const VALUES_MAX = 64;

/** The objects that have more parts. Listing those again would take long. */
const large = new WeakSet();

/**
 * Returns what remains of a number of values, after those of one more.
 * @param {any} value @param {number} left @returns {number}
 */
function remaining(value, left) {
  if (typeof value !== "object" || value === null) return left - 1;
  if (large.has(value)) return -1;
  if (value instanceof ArrayBuffer) return left - 1 - value.byteLength / 8;
  if (ArrayBuffer.isView(value)) return remaining(value.buffer, left);
  if (value instanceof Map || value instanceof Set) return value.size > left ? -1 : remaining([...value], left);
  const registered = byPrototype.get(Object.getPrototypeOf(value));
  const parts = Array.isArray(value) ? value : registered?.hasForm ? [registered.encode(value)] : Object.values(value);
  if (parts.length > VALUES_MAX) left = -1;
  left--;
  for (let at = 0; at < parts.length && left >= 0; at++) left = remaining(parts[at], left);
  if (left < 0 && parts !== value && (registered?.hasForm || parts.length > VALUES_MAX)) large.add(value);
  return left;
}

/** @param {object} state */
export const isSmall = (state) => remaining(state, VALUES_MAX) >= 0;

/**
 * Copies a small array or plain object that holds no objects, several times faster than freezing it would.
 * @param {object} state
 */
export function flatCopy(state) {
  const prototype = Object.getPrototypeOf(state);
  const isPlain = prototype === Object.prototype && !large.has(state);
  if (!isPlain && (prototype !== Array.prototype || Reflect.get(state, "length") >= VALUES_MAX)) return undefined;
  const parts = Object.values(state);
  if (parts.length >= VALUES_MAX || !Object.isExtensible(state)) return undefined;
  for (let at = 0; at < parts.length; at++) if (typeof parts[at] === "object" && parts[at] !== null) return undefined;
  // A getter stays one, and is refused when the state is stored.
  return Object.defineProperties(isPlain ? {} : [], Object.getOwnPropertyDescriptors(state));
}
