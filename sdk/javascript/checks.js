// Reads stored keys and values as the operator would, before an upgrade or a restore. It fails if one cannot be read.

import { Failure } from "./failures.js";
import { decodeChecked } from "./shapes.js";
import { sorted } from "./stores.js";
import { thawWith } from "./tags.js";

/** A reply that is JSON already. */
export class Verbatim {
  /** @param {string | ArrayBuffer} text */
  constructor(text) {
    this.text = text;
  }
}

/** Returns the texts of a call's items, in which long integers have all their digits. @param {string} input */
function itemTexts(input) {
  const texts = [];
  let [depth, start] = [0, 0];
  // The items are the call's only list.
  for (const { 0: token, index = 0 } of input.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},]/g)) {
    if (depth === 2 && (token === "," || token === "]")) texts.push(input.slice(start, index));
    if (token === "[" || token === "{") depth++;
    if (token === "]" || token === "}") depth--;
    if (depth === 2 && (token === "," || token === "[")) start = index + 1;
  }
  return texts;
}

/**
 * @param {import("./values.js").Values} values @param {boolean} hasOwnKeys Whether records are their own keys.
 * @returns {import("./calls.js").Wrapped}
 */
export function checking(values, hasOwnKeys) {
  /** @param {unknown} item @param {boolean} isKey */
  const read = (item, isKey) => thawWith(item, (registered, encoded) => decodeChecked(registered, encoded, isKey));
  /** @param {string} text @param {boolean} isRecord */
  const keyAgain = (text, isRecord) => {
    const key = read(JSON.parse(text), true);
    const forms = [values.key(key), ...(isRecord ? [values.record(key)] : [])].map((form) => JSON.stringify(form, sorted));
    return forms.includes(JSON.stringify(JSON.parse(text), sorted)) ? text : forms[0];
  };
  return ({ part, items }, call) => {
    try {
      if (part === "keys" || part === "entryKeys") {
        const texts = itemTexts(call.text()).slice(0, items.length);
        return new Verbatim(`[${texts.map((text) => keyAgain(text, hasOwnKeys && part === "keys"))}]`);
      }
      for (const item of items) {
        const value = read(item, false);
        // A state that an earlier version kept as an exact value may have no form in JSON.
        if (!values.isExact && part !== "records" && part !== "secondRecords") values.state(value);
      }
      return null;
    } catch (error) {
      throw new Failure(error instanceof Error ? error.message : String(error));
    }
  };
}
