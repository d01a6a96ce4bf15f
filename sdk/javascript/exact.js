// Freezes values with `values = "exact"`: each becomes a copy that JSON can hold and `thaw` turns back, or is refused.

import { toBase64 } from "./base64.js";
import { byPrototype } from "./classes.js";
import { flatCopy, isSmall } from "./sizes.js";
import { TYPED_ARRAYS, escaped, put, tag, thaw } from "./tags.js";

/** Maximum depth of a value. The core takes apart twice as many levels. */
const DEPTH_MAX = 100;

const UNDEFINED = tag("undefined", null);
const TYPED_NAMES = new Map(Object.entries(TYPED_ARRAYS).map(([name, type]) => [type.prototype, name]));

/**
 * @typedef {object} How
 * @property {boolean} [isKey] Whether equal values must have one form.
 * @property {boolean} [isState] Whether all that a function can see of the value must be kept.
 * @property {Set<object>} [seen] Collects the objects of a state.
 * @property {Map<object, number>} [repeated] Numbers those that were seen twice. Without `seen`, they are marked.
 */

/** @param {any} value @param {How} how @param {number} depth @returns {unknown} */
function frozen(value, how, depth) {
  if (typeof value === "string" || typeof value === "boolean" || value === null) return value;
  if (typeof value === "number") {
    if (value === 0) return 1 / value > 0 || how.isKey ? 0 : tag("float", 0, "-0");
    return value - value === 0 ? value : tag("float", null, String(value));
  }
  if (value === undefined) return UNDEFINED;
  if (typeof value === "bigint") return tag("number", String(value));
  if (typeof value !== "object") throw new TypeError(`a ${typeof value} cannot be a record, a key or a state`);
  if (depth === DEPTH_MAX) throw new TypeError(`a value contains itself, or is nested more than ${DEPTH_MAX} levels deep`);
  if (!how.isState) return frozenObject(value, how, depth + 1);
  note(value, how);
  const copy = withHidden(value, frozenObject(value, how, depth + 1), how, depth + 1);
  return !how.seen && how.repeated?.has(value) ? tag("shared", copy, how.repeated.get(value)) : copy;
}

/** @param {object} value @param {How} how */
function note(value, how) {
  if (how.seen?.has(value)) (how.repeated ??= new Map()).set(value, how.repeated.get(value) ?? how.repeated.size);
  how.seen?.add(value);
}

/**
 * Adds to the copy of a state's object what a record would lose: the properties that are not enumerable, those of a
 * collection, and that it is frozen.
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
  // The names of the items come first, and then `length` if it is an array.
  const first = isArray ? names.lastIndexOf("length") + 1 : ArrayBuffer.isView(value) ? Reflect.get(value, "length") : 0;
  for (let at = first; at < names.length; at++) {
    const name = names[at];
    const property = /** @type {PropertyDescriptor} */ (Object.getOwnPropertyDescriptor(value, name));
    if (typeof name === "symbol") throw new TypeError(`a state cannot have the property ${String(name)}: name it by a string`);
    if (!("value" in property)) {
      throw new TypeError(`a state cannot have the getter or setter '${name}': move it to a class, and call registerClass()`);
    }
    if (!property.enumerable || !hasFields) hidden.push([name, frozen(property.value, how, depth), property.enumerable]);
  }
  if (Object.isExtensible(value)) return hidden.length > 0 ? tag("hidden", copy, hidden) : copy;
  const lock =
    ArrayBuffer.isView(value) || !Object.isSealed(value) ? "preventExtensions" : Object.isFrozen(value) ? "freeze" : "seal";
  return tag("hidden", copy, hidden, lock);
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

/** @param {any} value @param {How} how @param {number} depth */
function frozenObject(value, how, depth) {
  const prototype = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null) return frozenFields(value, prototype !== null, how, depth);
  if (prototype === Array.prototype) return frozenArray(value, how, depth);
  return frozenInstance(value, prototype, how, depth);
}

/** @param {any} value @param {object} prototype @param {How} how @param {number} depth */
function frozenInstance(value, prototype, how, depth) {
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
  const registered = byPrototype.get(prototype);
  if (registered) {
    const encoded = inner(registered.encode(value));
    if (typeof value.toJSON !== "function") return tag("class", encoded, registered.name);
    return tag("class", frozen(value.toJSON(), { isKey: how.isKey }, depth), registered.name, encoded);
  }
  if (typeof value.then === "function") throw new TypeError("a promise cannot be part of a value: await it first");
  const name = value.constructor?.name || "a class";
  throw new TypeError(`an instance of ${name} cannot be a record, a key or a state: convert it, or call registerClass() for it`);
}

/** @param {any} value @param {boolean} hasPrototype @param {How} how @param {number} depth */
function frozenFields(value, hasPrototype, how, depth) {
  const names = Object.keys(value);
  /** @type {Record<string, unknown>} */
  const fields = {};
  let isPlain = hasPrototype;
  for (let at = 0; at < names.length; at++) {
    const name = names[at];
    const field = value[name];
    // A sink leaves the field out, as `JSON.stringify` does.
    if (field === undefined) isPlain = false;
    else put(fields, name, typeof field === "string" ? field : frozen(field, how, depth));
  }
  return isPlain ? escaped(fields) : tag("object", escaped(fields), how.isKey ? names.sort() : names, hasPrototype);
}

/** @param {any[]} array @param {How} how @param {number} depth */
function frozenArray(array, how, depth) {
  const items = [];
  const holes = [];
  for (let at = 0; at < array.length; at++) {
    const item = array[at];
    if (item === undefined && !(at in array)) holes.push(at);
    items.push(typeof item === "string" ? item : frozen(item, how, depth));
  }
  if (how.isKey) return items;
  // An array may have fields, as the result of `match` does.
  const names = Object.keys(array);
  const count = array.length - holes.length;
  if (holes.length === 0 && names.length === count) return items;
  const fields = Object.fromEntries(names.slice(count).map((name) => [name, Reflect.get(array, name)]));
  return tag("array", items, holes, frozen(fields, how, depth));
}

/** @type {How} */
const RECORD = {};
/** @type {How} */
const KEY = { isKey: true };

/** @type {import("./values.js").Values} */
export const exactValues = {
  isExact: true,
  record: (value) => (typeof value === "string" ? value : frozen(value, RECORD, 0)),
  key: (value) => (typeof value === "string" ? value : frozen(value, KEY, 0)),
  state(value) {
    // To the core, `null` is the absence of state.
    if (value === null) return tag("null", null);
    if (typeof value !== "object") return frozen(value, RECORD, 0);
    /** @type {How} */
    const how = { isState: true, seen: new Set() };
    const copy = frozen(value, how, 0);
    // An object in two places has to stay one, or a change would reach both only until the batch ends.
    return how.repeated ? tag("scope", frozen(value, { isState: true, repeated: how.repeated }, 0)) : copy;
  },
  isCopied: isSmall,
  kept(state) {
    if (typeof state !== "object" || state === null) return state;
    return flatCopy(state) ?? (isSmall(state) ? thaw(exactValues.state(state)) : state);
  },
};
