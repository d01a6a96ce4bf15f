// `node:util`. Its large parts are copies of Node.js in packages, which load only when one of their functions is called.

import { TextDecoder, TextEncoder } from "../encoding.js";
import { library } from "../libraries.js";
import { checkedFunction, coded, lacking } from "./errors.js";
import { promises, timers } from "./timers.js";
import { types } from "./util-types.js";

const PROMISIFIED = Symbol.for("nodejs.util.promisify.custom");

Object.defineProperty(timers.setTimeout, PROMISIFIED, { value: promises.setTimeout });
Object.defineProperty(timers.setImmediate, PROMISIFIED, { value: promises.setImmediate });

const inspection = () => library("node-inspect-extracted");

/** @param {unknown[]} given @returns {string} */
function inspect(...given) {
  return inspection().inspect(...given);
}
inspect.custom = Symbol.for("nodejs.util.inspect.custom");
for (const name of ["colors", "defaultOptions", "styles"]) {
  Object.defineProperty(inspect, name, {
    get: () => inspection().inspect[name],
    set(value) {
      inspection().inspect[name] = value;
    },
  });
}

/** @param {any} original */
function promisify(original) {
  checkedFunction("original", original);
  if (original[PROMISIFIED]) return checkedFunction("util.promisify.custom", original[PROMISIFIED]);

  /** @this {unknown} @param {unknown[]} given */
  function promisified(...given) {
    return new Promise((resolve, reject) => {
      original.call(this, ...given, (/** @type {unknown} */ error, /** @type {unknown} */ value) =>
        error ? reject(error) : resolve(value),
      );
    });
  }
  Object.defineProperty(promisified, PROMISIFIED, { value: promisified, configurable: true });
  return Object.defineProperty(promisified, "name", { value: original.name });
}
promisify.custom = PROMISIFIED;

/** @param {unknown} original */
function callbackify(original) {
  const start = checkedFunction("original", original);

  /** @this {unknown} @param {unknown[]} given */
  return function (...given) {
    const callback = checkedFunction("last argument", given.pop()).bind(this);
    /** @param {unknown} reason */
    const falsyRejection = (reason) =>
      Object.assign(coded(Error, "ERR_FALSY_VALUE_REJECTION", "Promise was rejected with falsy value"), { reason });

    start.apply(this, given).then(
      (/** @type {unknown} */ value) => callback(null, value),
      (/** @type {unknown} */ reason) => callback(reason || falsyRejection(reason)),
    );
  };
}

/** @param {Function} type @param {Function} parent */
function inherits(type, parent) {
  checkedFunction("ctor", type);
  checkedFunction("superCtor", parent);
  Object.defineProperty(type, "super_", { value: parent, writable: true, configurable: true });
  Object.setPrototypeOf(type.prototype, parent.prototype);
}

/** @param {Function} original @param {string} message */
function deprecate(original, message) {
  let hasWarned = false;
  function warn() {
    if (!hasWarned) console.warn(`DeprecationWarning: ${message}`);
    hasWarned = true;
  }

  return new Proxy(original, {
    apply(target, receiver, given) {
      warn();
      return Reflect.apply(target, receiver, given);
    },
    construct(target, given, type) {
      warn();
      return Reflect.construct(target, given, type);
    },
  });
}

/** The sandbox ignores `NODE_DEBUG`. */
const debuglog = () => Object.assign(() => {}, { enabled: false });

export const util = {
  TextDecoder,
  TextEncoder,
  callbackify,
  debug: debuglog,
  debuglog,
  deprecate,
  inherits,
  inspect,
  promisify,
  types,
  format: (/** @type {unknown[]} */ ...given) => inspection().format(...given),
  formatWithOptions: (/** @type {unknown[]} */ ...given) => inspection().formatWithOptions(...given),
  stripVTControlCharacters: (/** @type {string} */ text) => inspection().stripVTControlCharacters(text),
  isDeepStrictEqual: (/** @type {unknown} */ one, /** @type {unknown} */ other) =>
    library("assert/comparisons").isDeepStrictEqual(one, other),
  isArray: Array.isArray,
  toUSVString: (/** @type {unknown} */ text) => String(text).toWellFormed(),
  // As in Node.js when the output is not a terminal.
  styleText: (/** @type {unknown} */ _, /** @type {string} */ text) => text,
  _extend: Object.assign,
  ...lacking("util", ["parseArgs"], "use the arguments that application() passes to your builder"),
  ...lacking(
    "util",
    ["MIMEParams", "MIMEType", "aborted", "getSystemErrorMap", "getSystemErrorName", "parseEnv"],
    "use a package",
  ),
};
