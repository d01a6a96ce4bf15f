// The errors of Node.js, which programs tell apart by their `code`.

import { setImmediate } from "../loop.js";

/** @param {new (message: string) => Error} type @param {string} code @param {string} message */
export const coded = (type, code, message) => Object.assign(new type(message), { code });

/** @param {string} name @param {string} expected @param {unknown} given */
export function wrongType(name, expected, given) {
  // The value itself may be a secret.
  const received = given === undefined || given === null ? given : `type ${typeof given}`;
  return coded(TypeError, "ERR_INVALID_ARG_TYPE", `The "${name}" argument must be ${expected}. Received ${received}`);
}

/**
 * Returns the value if it is an integer in a range.
 * @param {string} name @param {unknown} value @param {number} min @param {number} max
 */
export function checkedInteger(name, value, min, max) {
  if (typeof value !== "number") throw wrongType(name, "of type number", value);
  if (Number.isInteger(value) && value >= min && value <= max) return value;

  const message = `The value of "${name}" is out of range. It must be an integer from ${min} to ${max}. Received ${value}`;
  throw coded(RangeError, "ERR_OUT_OF_RANGE", message);
}

/** @param {string} name @param {unknown} value @returns {(...given: any[]) => any} */
export function checkedFunction(name, value) {
  if (typeof value !== "function") throw wrongType(name, "of type function", value);
  return /** @type {any} */ (value);
}

/** @param {AbortSignal} signal */
export function abortError(signal) {
  return Object.assign(new Error("The operation was aborted", { cause: signal.reason }), {
    name: "AbortError",
    code: "ABORT_ERR",
  });
}

/** @param {string} feature @param {string} advice */
export const unsupported = (feature, advice) =>
  coded(Error, "ERR_FEATURE_UNAVAILABLE_ON_PLATFORM", `${feature} is not available in the sandbox: ${advice}`);

/**
 * Returns functions that fail when they are called. Packages import many functions that they never call.
 * @param {string} module @param {string[]} names @param {string} advice
 */
export function lacking(module, names, advice) {
  const failing = (/** @type {string} */ name) =>
    function () {
      throw unsupported(`${module}.${name}`, advice);
    };
  return Object.fromEntries(names.map((name) => [name, failing(name)]));
}

/**
 * Computes a result, and passes it or the error to a callback once the caller has returned.
 * @param {unknown} callback @param {() => unknown} compute
 */
export function callBack(callback, compute) {
  const notify = checkedFunction("callback", callback);
  try {
    setImmediate(notify, null, compute());
  } catch (error) {
    setImmediate(notify, error);
  }
}
