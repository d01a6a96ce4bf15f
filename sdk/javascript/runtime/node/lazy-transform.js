// Hashes and ciphers are also streams, but few programs use them so. They become streams only when one does, since
// `node:stream` is large.

import { lazyModule } from "../libraries.js";

/** Every use of a stream starts with one of these. */
const STREAM_MEMBERS = [
  "_readableState",
  "_writableState",
  "addListener",
  "destroy",
  "emit",
  "end",
  "on",
  "once",
  "pipe",
  "read",
  "readable",
  "setEncoding",
  "writable",
  "write",
  Symbol.asyncIterator,
];

/** @param {object} object */
function becomeStream(object) {
  const { Transform } = lazyModule("node/stream.js").Stream;
  const methods = Object.getOwnPropertyDescriptors(Object.getPrototypeOf(object));
  for (const name of STREAM_MEMBERS) Reflect.deleteProperty(methods, name);

  Object.setPrototypeOf(object, Object.create(Transform.prototype, methods));
  Transform.call(object);
}

/** Lets the instances of a class be used as streams. It must define `_transform` and `_flush`. @param {Function} type */
export function makeLazyTransform(type) {
  for (const name of STREAM_MEMBERS) {
    Object.defineProperty(type.prototype, name, {
      configurable: true,
      get() {
        // Tools read the properties of prototypes too.
        if (this === type.prototype) return undefined;

        becomeStream(this);
        return this[name];
      },
    });
  }
}
