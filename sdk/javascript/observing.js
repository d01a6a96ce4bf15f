// Looks at values for the checks of edition 2027. It calls no getter, iterator or encoder of the application, so a check
// cannot change a result. Objects whose contents depend on such code are skipped.

import { byPrototype } from "./classes.js";

/** The number of records that each check sees on a cluster. */
export const SAMPLED_RECORDS = 100;

/** Maximum number of parts of one value that a check looks at. */
const PARTS_MAX = 1_000;
const DEPTH_MAX = 50;

/** @typedef {Map<unknown, unknown>} Parts The fields, items or entries of one object. */
/** @typedef {(message: string) => void} Complain */

/** The values of watched fields, by their getters. @type {WeakMap<Function, unknown>} */
const watchedValues = new WeakMap();

/** Objects with too many fields. Listing those again for each record would take quadratic time. */
const oversized = new WeakSet();

/** Returns whether a getter only stands in for a watched field. @param {Function} get */
export const isWatcher = (get) => watchedValues.has(get);

/** Returns a function that logs only its first message. @returns {Complain} */
export function warnOnce() {
  let hasWarned = false;
  return (message) => {
    if (!hasWarned) console.warn(message);
    hasWarned = true;
  };
}

/** @type {Complain} */
export function fail(message) {
  throw new TypeError(message);
}

/** @param {object} object @returns {Parts | undefined} */
function fieldsOf(object) {
  if (oversized.has(object)) return undefined;

  const names = Object.keys(object);
  if (names.length > PARTS_MAX) {
    oversized.add(object);
    return undefined;
  }

  const fields = new Map();
  for (const name of names) {
    const { get, value } = Object.getOwnPropertyDescriptor(object, name) ?? {};
    if (get && !isWatcher(get)) return undefined;
    fields.set(name, get ? watchedValues.get(get) : value);
  }
  return fields;
}

/** @param {any} value @returns {Parts | undefined} */
export function partsOf(value) {
  if (typeof value !== "object" || value === null) return undefined;

  try {
    const prototype = Object.getPrototypeOf(value);
    if (prototype === Date.prototype) return new Map([["time", value.getTime()]]);
    if (prototype === Map.prototype || prototype === Set.prototype) {
      return value.size > PARTS_MAX ? undefined : new Map(value.entries());
    }
    if (Array.isArray(value) || ArrayBuffer.isView(value)) {
      return Reflect.get(value, "length") > PARTS_MAX ? undefined : fieldsOf(value);
    }

    const hasFields = prototype === Object.prototype || prototype === null || byPrototype.get(prototype)?.hasForm === false;
    return hasFields ? fieldsOf(value) : undefined;
  } catch {
    // A proxy may refuse.
    return undefined;
  }
}

/** Returns each object in a value, with its current parts. @param {unknown} value @returns {Map<object, Parts>} */
export function objectsIn(value) {
  const found = new Map();
  const waiting = [value];
  for (let at = 0; at < waiting.length && at < PARTS_MAX; at++) {
    const parts = found.has(waiting[at]) ? undefined : partsOf(waiting[at]);
    if (!parts) continue;

    found.set(waiting[at], parts);
    if (waiting.length < PARTS_MAX) waiting.push(...parts.values());
  }
  return found;
}

/** Returns the names of the parts that were added, replaced or removed. @param {Parts} before @param {Parts} after */
export function changedParts(before, after) {
  const names = [...new Set([...before.keys(), ...after.keys()])];
  return names.filter((name) => !Object.is(before.get(name), after.get(name)));
}

/** Returns a text that is equal for values with equal contents. @param {unknown} value */
export function fingerprint(value) {
  let partsLeft = PARTS_MAX;

  /** @param {unknown} part @param {number} depth @returns {string} */
  function describe(part, depth) {
    if (typeof part === "string") return JSON.stringify(part);
    if (Object(part) !== part) return String(part);

    const parts = partsLeft > 0 && depth < DEPTH_MAX && partsOf(part);
    if (!parts) return "?";

    partsLeft -= parts.size;
    return `{${Array.from(parts, ([name, inner]) => `${describe(name, depth + 1)}:${describe(inner, depth + 1)}`)}}`;
  }
  return describe(value, 0);
}

/**
 * Reports the reads of an ordinary field, and the next write. Only tests may use it, since the field becomes an accessor.
 * @param {object} object @param {unknown} name @param {() => void} onRead @param {(value: unknown) => void} onWrite
 * @returns {(() => boolean) | undefined} Ends the watch, and returns whether the field was neither written nor deleted.
 */
export function watchField(object, name, onRead, onWrite = () => {}) {
  if (typeof name !== "string" || ArrayBuffer.isView(object) || !Object.isExtensible(object)) return undefined;
  const original = Object.getOwnPropertyDescriptor(object, name);
  if (!original?.writable || !original.configurable) return undefined;

  const get = () => {
    onRead();
    return original.value;
  };
  const set = (/** @type {unknown} */ value) => {
    Object.defineProperty(object, name, { ...original, value });
    onWrite(value);
  };
  watchedValues.set(get, original.value);
  Object.defineProperty(object, name, { get, set });

  return () => Object.getOwnPropertyDescriptor(object, name)?.get === get && Reflect.defineProperty(object, name, original);
}
