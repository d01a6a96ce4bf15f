// `structuredClone`.

const ERRORS = [EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError];

/** The tags of the objects that never change, and so need no copy. */
const IMMUTABLE = ["Blob", "File", "CryptoKey", "KeyObject"];

/**
 * Copies an object, without the values that it holds.
 * @param {any} value @param {(value: unknown) => any} clone @returns {any}
 */
function shellOf(value, clone) {
  if (Array.isArray(value)) return Object.assign([], { length: value.length });
  if (value instanceof Date) return new Date(value);
  if (value instanceof RegExp) return new RegExp(value.source, value.flags);
  if (value instanceof Map) return new Map();
  if (value instanceof Set) return new Set();
  if (value instanceof ArrayBuffer) return value.slice(0);
  if (value instanceof DataView) return new DataView(clone(value.buffer), value.byteOffset, value.byteLength);
  if (ArrayBuffer.isView(value)) {
    return new (Reflect.get(globalThis, Reflect.get(value, Symbol.toStringTag)))(
      clone(value.buffer),
      value.byteOffset,
      Reflect.get(value, "length"),
    );
  }
  if ([Boolean, Number, String, BigInt].some((type) => value instanceof type)) return Object(value.valueOf());
  if (value instanceof Error) {
    const type = ERRORS.find(({ name }) => name === value.name) ?? Error;
    return new type(value.message, "cause" in value ? { cause: clone(value.cause) } : undefined);
  }
  return [WeakMap, WeakSet, WeakRef, Promise].some((type) => value instanceof type) ? undefined : {};
}

/** @param {unknown} original @param {{ transfer?: unknown[] }} [options] */
export function structuredClone(original, options) {
  if (options?.transfer?.length) throw new TypeError("structuredClone() cannot transfer here: leave out the option");
  const copies = new Map();
  /** @param {any} value @returns {unknown} */
  function clone(value) {
    if (value === null || !["object", "function", "symbol"].includes(typeof value)) return value;
    if (copies.has(value)) return copies.get(value);
    if (IMMUTABLE.includes(value[Symbol.toStringTag])) return value;
    const copy = typeof value === "object" && shellOf(value, clone);
    if (!copy) throw new DOMException(`${String(value)} could not be cloned.`, "DataCloneError");
    copies.set(value, copy);
    if (copy instanceof Map) for (const [key, item] of value) copy.set(clone(key), clone(item));
    else if (copy instanceof Set) for (const item of value) copy.add(clone(item));
    else if (Array.isArray(copy) || Object.getPrototypeOf(copy) === Object.prototype) {
      for (const name of Object.keys(value)) {
        Object.defineProperty(copy, name, { value: clone(value[name]), enumerable: true, writable: true, configurable: true });
      }
    }
    return copy;
  }
  return clone(original);
}
