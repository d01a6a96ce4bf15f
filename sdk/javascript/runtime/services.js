// Requests to `sdk/services`, which does what QuickJS cannot.

import { request } from "millrace:functions/services@0.1.0";

export { request };

/** Sends a request of `host/runtimes/modules/src/services/platform.rs`. @param {string} name @param {unknown} given @returns {any} */
export function ask(name, given) {
  const wellFormed = (/** @type {string} */ _, /** @type {unknown} */ value) =>
    typeof value === "string" ? value.toWellFormed() : value;
  return JSON.parse(request(JSON.stringify({ [name]: given }, wellFormed)));
}
