// Requests to `sdk/services`, which does what QuickJS cannot.

import engine from "millrace:engine";

/** Sends a request of `host/runtimes/modules/src/services/platform.rs`. @param {string} name @param {unknown} given @returns {any} */
export function ask(name, given) {
  const wellFormed = (/** @type {string} */ _, /** @type {unknown} */ value) =>
    typeof value === "string" ? value.toWellFormed() : value;
  return JSON.parse(engine.request(JSON.stringify({ [name]: given }, wellFormed)));
}
