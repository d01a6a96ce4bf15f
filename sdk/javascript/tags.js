// Tags: the forms of values that JSON lacks (`sdk/inspect/src/tags.rs`), and how they are read. Savepoints hold them, so
// a form that was released must stay readable.

import { fromBase64 } from "./base64.js";
import { byName } from "./classes.js";
import { codec } from "./codec.js";
import { restoreGetter } from "./getters.js";

export const MARKER = "\ufdd0";

/** @type {Record<string, any>} */
export const TYPED_ARRAYS = {
  Int8Array,
  Uint8ClampedArray,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float32Array,
  Float64Array,
  BigInt64Array,
  BigUint64Array,
};

/** The runtime has `Buffer` under this name too, since it conceals the usual one from some programs. */
const RUNTIME_BUFFER = Symbol.for("millrace.Buffer");

const { hasOwn, keys } = Object;

/** @param {[kind: string, plain: unknown, ...more: unknown[]]} parts `plain` is what a sink gets. */
export function tag(...parts) {
  return { [MARKER]: parts };
}

/** Recognizes a Buffer of Node.js without making the runtime evaluate that class. @param {any} value @returns {value is Buffer} */
export const isBuffer = (value) => value instanceof Uint8Array && Reflect.get(value.constructor, "isBuffer")?.(value) === true;

/** A sink gets it as bytes, and a function as a Buffer again. @param {Buffer} buffer */
export const bufferTag = (buffer) => tag("bytes", buffer.toString("base64"), false, true);

/** Adds a field, also if its name is `__proto__`. @param {any} object @param {string} name @param {unknown} value */
export function put(object, name, value) {
  if (name !== "__proto__") object[name] = value;
  else Object.defineProperty(object, name, { value, enumerable: true, writable: true, configurable: true });
}

/** @typedef {(registered: import("./classes.js").Registered, encoded: any) => unknown} Decode */

/** @type {Decode} */
let decode = (registered, encoded) => registered.decode(encoded);

/** Like `thaw`, with another function that makes the instances of classes. @param {unknown} parsed @param {Decode} instead */
export function thawWith(parsed, instead) {
  const usual = decode;
  decode = instead;
  try {
    return thaw(parsed);
  } finally {
    decode = usual;
  }
}

let restoresGetters = false;

/** Like `thaw`, for a state. In a record, such as the output of a fold, a getter stays a plain field. @param {unknown} parsed */
export function thawState(parsed) {
  restoresGetters = true;
  try {
    return thaw(parsed);
  } finally {
    restoresGetters = false;
  }
}

/** Returns a state as it would be after it was stored and read. @param {unknown} state @param {(state: any) => unknown} freeze */
export function copyOf(state, freeze) {
  return thawState(freeze(state));
}

/** @typedef {Map<number, unknown> | undefined} Shared The objects that a state has in several places, by their numbers. */

/** @type {Record<string, (shared: Shared, plain: any, ...more: any[]) => unknown>} */
const READERS = {
  undefined: () => undefined,
  null: () => null,
  float: (_, __, text) => Number(text),
  number: (_, text) => BigInt(text),
  date: (_, text) => new Date(text ?? NaN),
  bytes: bytesOf,
  typed: (_, items, name) => TYPED_ARRAYS[name].from(thaw(items)),
  view: (shared, _, name, buffer, start, length) => new (TYPED_ARRAYS[name] ?? Uint8Array)(thaw(buffer, shared), start, length),
  hidden(shared, plain, properties, /** @type {"freeze" | "seal" | "preventExtensions" | null} */ lock, getters) {
    const object = thaw(plain, shared);
    for (const [name, value, enumerable] of thaw(properties, shared)) {
      Object.defineProperty(object, name, { value, enumerable, writable: true, configurable: true });
    }
    if (getters && restoresGetters) {
      for (const getter of getters) restoreGetter(object, getter);
    }
    return lock ? /** @type {Function} */ (Object[lock])(object) : object;
  },
  set: (shared, items) => new Set(thaw(items, shared)),
  map: (shared, pairs, isMap) => (isMap ? new Map(thaw(pairs, shared)) : Object.fromEntries(thaw(pairs, shared))),
  array(shared, items, holes, fields) {
    const array = Object.assign(thaw(items, shared), thaw(fields, shared));
    for (const hole of holes) delete array[hole];
    return array;
  },
  class(shared, plain, name, encoded = plain) {
    const registered = byName.get(name);
    if (!registered) {
      throw new TypeError(`no class is registered as '${name}': if you renamed it, call registerClass("${name}", TheNewClass)`);
    }
    return decode(registered, thaw(encoded, shared));
  },
  object: objectOf,
  scope: (_, value) => thaw(value, new Map()),
  shared(shared, value, number) {
    if (!shared?.has(number)) shared?.set(number, thaw(value, shared));
    return shared?.get(number);
  },
};

/** Reads the tag `bytes`. @param {Shared} _ @param {string} base64 @param {boolean} [isArrayBuffer] @param {boolean} [isNodeBuffer] */
function bytesOf(_, base64, isArrayBuffer, isNodeBuffer) {
  if (isNodeBuffer) return (Reflect.get(globalThis, RUNTIME_BUFFER) ?? Buffer).from(base64, "base64");
  return isArrayBuffer ? fromBase64(base64).buffer : fromBase64(base64);
}

/**
 * Reads the tag `object`, which every record with an undefined field has.
 * @param {Shared} shared @param {unknown} defined @param {string[]} names @param {boolean} hasPrototype
 */
function objectOf(shared, defined, names, hasPrototype) {
  const fields = thaw(defined, shared);
  const object = hasPrototype ? {} : Object.create(null);
  for (const name of names) put(object, name, hasOwn(fields, name) ? fields[name] : undefined);
  return object;
}

/** @param {any[]} parts @param {Shared} shared */
function readTag(parts, shared) {
  const kind = parts[0];
  if (!hasOwn(READERS, kind)) throw new TypeError(`a value of the kind '${kind}' was stored by another language`);
  return READERS[kind](shared, parts[1], parts[2], parts[3], parts[4], parts[5]);
}

/** @param {any} parsed @param {Shared} [shared] @returns {any} */
function thawInNode(parsed, shared) {
  if (typeof parsed !== "object" || parsed === null) return parsed;

  const names = keys(parsed);
  if (names.length === 1 && names[0] === MARKER) return readTag(parsed[MARKER], shared);

  // These fields exist already, so assigning is safe even for `__proto__`.
  for (const name of names) if (typeof parsed[name] === "object") parsed[name] = thawInNode(parsed[name], shared);
  return parsed;
}

/** Replaces the tags in parsed JSON by their values, in place. @type {(parsed: any, shared?: Shared) => any} */
export const thaw = codec?.thawer(readTag) ?? thawInNode;

const clone = codec?.clone ?? structuredClone;

/** Like `thaw`, but the result shares nothing with the argument, which stays as it is. @param {unknown} frozen */
export const thawedCopy = (frozen) => (typeof frozen === "object" ? thaw(clone(frozen)) : frozen);

/** Returns whether JSON may have tags. In QuickJS, `split` searches much faster than `includes`. @param {string} json */
export const mayHaveTags = (json) => json.split(MARKER, 1)[0].length < json.length;

/** Returns fields in a form that nobody takes for a tag. @param {Record<string, unknown>} fields */
export function escaped(fields) {
  return MARKER in fields && Object.keys(fields).length === 1 ? tag("map", Object.entries(fields)) : fields;
}
