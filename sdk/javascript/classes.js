// The classes whose instances may be records, keys and states. Savepoints know them by their registered names.

/**
 * @typedef {object} Registered
 * @property {string} name
 * @property {Function} type
 * @property {boolean} hasForm Whether `encode` and `decode` are the application's.
 * @property {(value: any) => unknown} encode
 * @property {(encoded: any) => unknown} decode
 */

/** Their instances have contents that are not fields. */
const OPAQUE = [Array, ArrayBuffer, Date, Error, Map, RegExp, Set, WeakMap, WeakSet, Object.getPrototypeOf(Int8Array)];

/** @type {Map<string, Registered>} */
export const byName = new Map();
/** @type {Map<object, Registered>} */
export const byPrototype = new Map();

/** @param {Function} type @returns {boolean} */
function hidesContents(type) {
  if (type === Function.prototype || type === Object) return false;
  const isNative = /\{\s*\[native code\]\s*\}$/.test(String(type));
  return isNative || OPAQUE.includes(type) || /\.#[\w$]/.test(String(type)) || hidesContents(Object.getPrototypeOf(type));
}

/** @param {string} name @param {Function} type @param {Pick<Registered, "encode" | "decode">} [form] */
export function registerClass(name, type, form) {
  if (typeof name !== "string" || typeof type !== "function" || !type.prototype) {
    throw new TypeError('registerClass() takes a name and a class: registerClass("Order", Order)');
  }
  // A class that the builder declares is a new one each time the builder runs.
  if (String(byName.get(name)?.type ?? type) !== String(type)) {
    throw new TypeError(`two classes are registered as '${name}': give each its own name`);
  }
  if (form ? typeof form.encode !== "function" || typeof form.decode !== "function" : hidesContents(type)) {
    throw new TypeError(`the class '${name}' has private or built-in contents: register it with { encode, decode }`);
  }
  const { encode, decode } = form ?? {
    encode: (value) => ({ ...value }),
    decode: (fields) => Object.setPrototypeOf(fields, type.prototype),
  };
  const registered = { name, type, hasForm: Boolean(form), encode, decode };
  byName.set(name, registered);
  byPrototype.set(type.prototype, registered);
}
