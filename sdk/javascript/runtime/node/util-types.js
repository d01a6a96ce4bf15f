// `node:util/types`.

import { lacking } from "./errors.js";

/** @param {unknown} value */
const tagOf = (value) => Object.prototype.toString.call(value).slice("[object ".length, -1);

/** @param {string[]} tags */
const tagged =
  (...tags) =>
  (/** @type {unknown} */ value) =>
    Object(value) === value && tags.includes(tagOf(value));

/**
 * A method of a built-in class throws for any other object, whatever its tag or prototype.
 * @param {any} prototype @param {string} name
 */
function accepted(prototype, name) {
  const { get, value: method } = /** @type {PropertyDescriptor} */ (Object.getOwnPropertyDescriptor(prototype, name));
  return (/** @type {unknown} */ value) => {
    if (typeof value !== "object" || value === prototype) return false;
    try {
      (get ?? method).call(value);
      return true;
    } catch {
      return false;
    }
  };
}

const typedArrayName = /** @type {() => string | undefined} */ (
  Object.getOwnPropertyDescriptor(Object.getPrototypeOf(Int8Array.prototype), Symbol.toStringTag)?.get
);

const TYPED_ARRAYS = [
  "Int8",
  "Uint8",
  "Uint8Clamped",
  "Int16",
  "Uint16",
  "Int32",
  "Uint32",
  "Float16",
  "Float32",
  "Float64",
  "BigInt64",
  "BigUint64",
];

const boxes = Object.fromEntries(
  [BigInt, Boolean, Number, String, Symbol].map((type) => [`is${type.name}Object`, accepted(type.prototype, "valueOf")]),
);

export const types = {
  ...boxes,
  ...Object.fromEntries(
    TYPED_ARRAYS.map((name) => [
      `is${name}Array`,
      (/** @type {unknown} */ value) => typedArrayName.call(value) === `${name}Array`,
    ]),
  ),
  isAnyArrayBuffer: tagged("ArrayBuffer", "SharedArrayBuffer"),
  isArgumentsObject: tagged("Arguments"),
  isArrayBuffer: accepted(ArrayBuffer.prototype, "byteLength"),
  isArrayBufferView: ArrayBuffer.isView,
  isAsyncFunction: tagged("AsyncFunction", "AsyncGeneratorFunction"),
  isBoxedPrimitive: (/** @type {unknown} */ value) => Object.values(boxes).some((isBox) => isBox(value)),
  isCryptoKey: tagged("CryptoKey"),
  isDataView: accepted(DataView.prototype, "buffer"),
  isDate: accepted(Date.prototype, "getTime"),
  isExternal: () => false,
  isGeneratorFunction: tagged("GeneratorFunction", "AsyncGeneratorFunction"),
  isGeneratorObject: tagged("Generator", "AsyncGenerator"),
  isKeyObject: tagged("KeyObject"),
  isMap: accepted(Map.prototype, "size"),
  isMapIterator: tagged("Map Iterator"),
  isModuleNamespaceObject: tagged("Module"),
  isNativeError: /** @type {(value: unknown) => boolean} */ (Reflect.get(Error, "isError")),
  isPromise: (/** @type {unknown} */ value) => value instanceof Promise,
  isRegExp: accepted(RegExp.prototype, "global"),
  isSet: accepted(Set.prototype, "size"),
  isSetIterator: tagged("Set Iterator"),
  isSharedArrayBuffer: tagged("SharedArrayBuffer"),
  isTypedArray: (/** @type {unknown} */ value) => typedArrayName.call(value) !== undefined,
  isWeakMap: accepted(WeakMap.prototype, "has"),
  isWeakSet: accepted(WeakSet.prototype, "has"),
  ...lacking("util.types", ["isProxy"], "remember your proxies in a WeakSet"),
};
