// Freezes values with `values = "exact"`: each becomes a copy that JSON can hold and `thaw` turns back, or is refused.

import { toBase64 } from "./base64.js";
import { byPrototype } from "./classes.js";
import { codec, copyPlain } from "./codec.js";
import { StaleGetter, inputsOf, lookUpGetter } from "./getters.js";
import { isWatcher } from "./observing.js";
import { VALUES_MAX, isSmall } from "./sizes.js";
import { MARKER, TYPED_ARRAYS, bufferTag, copyOf, escaped, isBuffer, put, tag } from "./tags.js";

/** Maximum depth of a value. The core takes apart twice as many levels. */
const DEPTH_MAX = 100;

// QuickJS finds local names faster than globals and their properties.
const { getPrototypeOf, isExtensible, keys, prototype: OBJECT } = Object;
const { prototype: ARRAY } = Array;
const { ownKeys } = Reflect;

const TYPED_NAMES = new Map(Object.entries(TYPED_ARRAYS).map(([name, type]) => [type.prototype, name]));

/**
 * @typedef {object} How
 * @property {boolean} [isKey] Whether equal values must have one form.
 * @property {boolean} [isState] Whether all that a function can see of the value must be kept.
 * @property {boolean} [keepsGetters] Whether the result holds the getters themselves. It then cannot be stored.
 * @property {boolean} [dropsHidden] Whether a state loses the properties that a record would lose.
 * @property {Set<object>} [seen] Collects the objects of a state.
 * @property {Map<object, number>} [repeated] Numbers those that were seen twice. Without `seen`, they are marked.
 */

/** @param {any} value @param {How} how @param {number} depth @returns {unknown} */
function frozen(value, how, depth) {
  if (typeof value !== "object") return frozenPrimitive(value, how);
  if (value === null) return null;
  if (depth === DEPTH_MAX) throw new TypeError(`a value contains itself, or is nested more than ${DEPTH_MAX} levels deep`);
  if (how.seen) note(value, how);

  const prototype = getPrototypeOf(value);
  let copy;
  if (prototype === OBJECT || prototype === null) copy = frozenFields(value, prototype !== null, how, depth + 1);
  else if (prototype === ARRAY) copy = frozenArray(value, how, depth + 1);
  else copy = frozenInstance(value, prototype, how, depth + 1);
  if (!how.isState) return copy;

  if (!hasOnlyData(value, prototype)) copy = withHidden(value, copy, how, depth + 1);
  return !how.seen && how.repeated?.has(value) ? tag("shared", copy, how.repeated.get(value)) : copy;
}

/** @param {unknown} value @param {How} how */
function frozenPrimitive(value, how) {
  if (typeof value === "number") {
    if (value === 0) return 1 / value > 0 || how.isKey ? 0 : tag("float", 0, "-0");
    return value - value === 0 ? value : tag("float", null, String(value));
  }
  if (typeof value === "string" || typeof value === "boolean") return value;
  if (value === undefined) return tag("undefined", null);
  if (typeof value === "bigint") return tag("number", String(value));
  throw new TypeError(`a ${typeof value} cannot be a record, a key or a state`);
}

/** @param {object} value @param {How} how */
function note(value, how) {
  if (how.seen?.has(value)) (how.repeated ??= new Map()).set(value, how.repeated.get(value) ?? how.repeated.size);
  how.seen?.add(value);
}

/** Recognizes most of the objects to which `withHidden` would add nothing. @param {any} value @param {unknown} prototype */
function hasOnlyData(value, prototype) {
  if (!isExtensible(value)) return false;
  const all = ownKeys(value);
  if (prototype === ARRAY) return all[all.length - 1] === "length";
  if (prototype !== OBJECT) return all.length === 0;

  const names = keys(value);
  for (let at = 0; at < names.length; at++) if (lookUpGetter.call(value, names[at])) return false;
  return names.length === all.length;
}

let hasWarned = false;

/** @param {string | symbol} name */
function warnOfLoss(name) {
  if (hasWarned) return;
  hasWarned = true;
  console.warn(`a state loses its property ${String(name)}: keep data in enumerable properties that are named by strings`);
}

/**
 * Adds to the copy of a state's object what a record would lose: the properties that are not enumerable, those of a
 * collection, which fields are getters, and that it is frozen.
 * @param {any} value @param {unknown} copy @param {How} how @param {number} depth
 */
function withHidden(value, copy, how, depth) {
  const prototype = Object.getPrototypeOf(value);
  const registered = byPrototype.get(prototype);
  if (registered?.hasForm) return copy;
  const isArray = prototype === Array.prototype;
  const hasFields = isArray || prototype === Object.prototype || prototype === null || registered !== undefined;
  const names = Reflect.ownKeys(value);
  const hidden = [];
  /** @type {import("./getters.js").Getter[]} */
  const getters = [];

  // The names of the items come first, and then `length` if it is an array.
  const first = isArray ? names.lastIndexOf("length") + 1 : ArrayBuffer.isView(value) ? Reflect.get(value, "length") : 0;
  for (let at = first; at < names.length; at++) {
    const name = names[at];
    const property = /** @type {PropertyDescriptor} */ (Object.getOwnPropertyDescriptor(value, name));
    const isHidden = !property.enumerable || !hasFields;
    if (typeof name === "symbol" || (isHidden && how.dropsHidden)) {
      warnOfLoss(name);
      continue;
    }

    if (isHidden) hidden.push([name, frozen(value[name], how, depth), property.enumerable]);
    if (!property.get || isWatcher(property.get)) continue;
    getters.push(how.keepsGetters ? [name, [], property] : [name, inputsOf(value, name)]);
  }

  const lock = lockOf(value);
  if (getters.length > 0) return tag("hidden", copy, hidden, lock, getters);
  if (lock) return tag("hidden", copy, hidden, lock);
  return hidden.length > 0 ? tag("hidden", copy, hidden) : copy;
}

/** Returns the name of the function of `Object` that has locked an object. @param {object} value */
function lockOf(value) {
  if (isExtensible(value)) return null;
  if (ArrayBuffer.isView(value) || !Object.isSealed(value)) return "preventExtensions";
  return Object.isFrozen(value) ? "freeze" : "seal";
}

/**
 * In a state, a typed array keeps its buffer if that is larger, or has other users.
 * @param {any} view @param {How} how @param {number} depth
 */
function frozenView(view, how, depth) {
  const { buffer, byteOffset, length } = view;
  const name = TYPED_NAMES.get(Object.getPrototypeOf(view));
  const copy = name
    ? tag(
        "typed",
        Array.from(view, (item) => frozen(item, how, depth)),
        name,
      )
    : tag("bytes", toBase64(view));
  if (!how.isState) return copy;
  if (view.byteLength < buffer.byteLength || how.repeated?.has(buffer)) {
    return tag("view", copy, name ?? null, frozen(buffer, how, depth), byteOffset, length);
  }
  note(buffer, how);
  return copy;
}

/** @param {any} value @param {object} prototype @param {How} how @param {number} depth */
function frozenInstance(value, prototype, how, depth) {
  const registered = byPrototype.get(prototype);
  if (registered && !registered.hasForm) return frozenClass(value, registered, how, depth);

  const inner = (/** @type {unknown} */ item) => frozen(item, how, depth);
  switch (prototype) {
    case Date.prototype:
      return tag("date", value.toJSON());
    case Set.prototype:
      return tag("set", Array.from(value, inner));
    case Map.prototype:
      return tag(
        "map",
        Array.from(value, (/** @type {unknown[]} */ pair) => pair.map(inner)),
        true,
      );
    case Uint8Array.prototype:
      return frozenView(value, how, depth);
    case ArrayBuffer.prototype:
      return tag("bytes", toBase64(new Uint8Array(value)), true);
  }
  if (TYPED_NAMES.has(prototype)) return frozenView(value, how, depth);
  if (registered) return frozenClass(value, registered, how, depth);
  // Only its own bytes are kept: in Node.js, unrelated Buffers share their memory.
  if (isBuffer(value)) return bufferTag(value);
  if (typeof value.then === "function") throw new TypeError("a promise cannot be part of a value: await it first");
  const name = value.constructor?.name || "a class";
  throw new TypeError(`an instance of ${name} cannot be a record, a key or a state: convert it, or call registerClass() for it`);
}

/** @param {any} value @param {import("./classes.js").Registered} registered @param {How} how @param {number} depth */
function frozenClass(value, { name, encode }, how, depth) {
  const fields = encode(value);
  // The limit on values also limits the depth. In a state, each object has to be noted.
  const encoded = (how.isState ? undefined : copyPlain(fields, DEPTH_MAX - depth)) ?? frozen(fields, how, depth);
  if (typeof value.toJSON !== "function") return { [MARKER]: ["class", encoded, name] };
  return tag("class", frozen(value.toJSON(), { isKey: how.isKey }, depth), name, encoded);
}

/** @param {any} value @param {boolean} hasPrototype @param {How} how @param {number} depth */
function frozenFields(value, hasPrototype, how, depth) {
  const names = keys(value);
  /** @type {Record<string, unknown>} */
  const fields = {};
  let isPlain = hasPrototype;
  for (let at = 0; at < names.length; at++) {
    const name = names[at];
    let field = value[name];
    // Calls are expensive, so the usual values skip them. The quotient is 1 for finite numbers other than 0 and -0.
    if (typeof field === "number" ? field / field !== 1 : typeof field !== "string") {
      // A sink leaves the field out, as `JSON.stringify` does.
      if (field === undefined) {
        isPlain = false;
        continue;
      }
      field = frozen(field, how, depth);
    }

    if (name === "__proto__") put(fields, name, field);
    else fields[name] = field;
  }

  if (isPlain) return MARKER in fields ? escaped(fields) : fields;
  return tag("object", escaped(fields), how.isKey ? names.sort() : names, hasPrototype);
}

/** @param {any[]} array @param {How} how @param {number} depth */
function frozenArray(array, how, depth) {
  const items = [];
  const holes = [];
  for (let at = 0; at < array.length; at++) {
    const item = array[at];
    if (item === undefined && !(at in array)) holes.push(at);
    const isJson = typeof item === "number" ? item / item === 1 : typeof item === "string";
    items.push(isJson ? item : frozen(item, how, depth));
  }
  if (how.isKey) return items;
  // An array may have fields, as the result of `match` does.
  const names = keys(array);
  const count = array.length - holes.length;
  if (holes.length === 0 && names.length === count) return items;
  const fields = Object.fromEntries(names.slice(count).map((name) => [name, Reflect.get(array, name)]));
  return tag("array", items, holes, frozen(fields, how, depth));
}

/** @type {How} */
const RECORD = {};
/** @type {How} */
const KEY = { isKey: true };

/** @param {object} state @param {boolean} keepsGetters @param {boolean} dropsHidden @returns {unknown} */
function frozenState(state, keepsGetters, dropsHidden) {
  try {
    /** @type {How} */
    const how = { isState: true, keepsGetters, dropsHidden, seen: new Set() };
    const copy = frozen(state, how, 0);
    // An object in two places has to stay one, or a change would reach both only until the state is stored.
    return how.repeated ? tag("scope", frozen(state, { ...how, seen: undefined }, 0)) : copy;
  } catch (error) {
    if (dropsHidden || error instanceof StaleGetter) throw error;
    // Release 0.3 ignored hidden properties, so programs may keep methods or references to a parent in them.
    return frozenState(state, keepsGetters, true);
  }
}

/** @param {object} state */
const withGetterValues = (state) => frozenState(state, false, false);
/** @param {object} state */
const withGetters = (state) => frozenState(state, true, false);

/** The large objects that a state has started from. A function may return one again to reset a state. */
const largeDefaults = new WeakSet();

/** @param {unknown} value */
export const frozenRecord = (value, depth = 0) => frozen(value, RECORD, depth);

/** @returns {import("./values.js").Values} */
export function exactValues(edition = 2026, isTest = false) {
  return {
    edition,
    isExact: true,
    isShared: edition >= 2027,
    findsSharing: edition >= 2027 && isTest,
    record: codec?.freezer(frozenRecord) ?? ((value) => frozenRecord(value)),
    key: (value) => copyPlain(value) ?? frozen(value, KEY, 0),
    state(value) {
      // To the core, `null` is the absence of state.
      if (value === null) return tag("null", null);
      if (typeof value !== "object") return frozenPrimitive(value, RECORD);
      return copyPlain(value) ?? withGetterValues(value);
    },
    isCopied: isSmall,
    kept(state, previous, isInWindow) {
      if (typeof state !== "object" || state === null) return state;
      const plain = copyPlain(state, VALUES_MAX);
      if (plain) return plain;

      // A large state is copied when it first appears, since it may be a default that all keys share. A copy after every
      // record would take quadratic time.
      if (!isSmall(state)) {
        const isNextVersion = state === previous || (!isSmall(previous) && !largeDefaults.has(state));
        if (isNextVersion) return state;
        largeDefaults.add(state);
      }

      // A small window is never stored, so its getters work.
      return copyPlain(state) ?? copyOf(state, isInWindow ? withGetters : withGetterValues);
    },
  };
}
