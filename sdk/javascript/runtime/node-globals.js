// The globals by which code recognises Node.js or a browser.
//
// Earlier releases lacked them, so a program that tests for one would now take another path, and might return other results.
// For such a program the global is concealed: `typeof Buffer` and `globalThis.Buffer` still find nothing. A plain use such as
// `Buffer.from(…)` works all the same, because it used to throw.

import engine from "millrace:engine";

import { builtin } from "./builtins.js";
import { warn } from "./console.js";
import { env, hasVariables } from "./variables.js";

/** @type {Record<string, () => unknown>} */
const GLOBALS = {
  Buffer: () => builtin("buffer").Buffer,
  process: () => builtin("process"),
  global: () => globalThis,
  self: () => globalThis,
};

/** Finds `typeof NAME`, and `globalThis.NAME` unless it is used without a test. The name is in one of the two groups. */
const TEST = /\btypeof[\s(]+(Buffer|process|global|self)\b|\bglobalThis\??\.(Buffer|process|global|self)\b(?!\.)/g;

/** @type {Set<string>} */
const concealed = new Set();

let isRevealed = false;

for (const [name, load] of Object.entries(GLOBALS)) {
  /** Makes the global an ordinary one. @param {unknown} value */
  const settle = (value) => {
    Object.defineProperty(globalThis, name, { value, writable: true, configurable: true });
    return value;
  };

  Object.defineProperty(globalThis, name, {
    configurable: true,
    set: settle,
    get() {
      if (isRevealed || !concealed.has(name)) return settle(load());
      return engine.isVariableRead(name) ? load() : undefined;
    },
  });
}

/** @param {string} name */
function conceal(name) {
  // Jobs with variables have always had a `process`.
  if (name !== "process" || !hasVariables()) concealed.add(name);
}

/** Conceals the globals that one of the application's own files tests for. @param {string} source */
export function concealTestedGlobals(source) {
  for (const [, afterTypeof, asProperty] of source.matchAll(TEST)) conceal(afterTypeof ?? asProperty);
}

export function concealAllGlobals() {
  for (const name of Object.keys(GLOBALS)) conceal(name);
}

/** Ends all concealment, for a program that no earlier release could have run. */
export function revealGlobals() {
  isRevealed = true;
}

export function warnOfConcealedGlobals() {
  if (isRevealed || concealed.size === 0) return;

  const names = [...concealed].join(" or ");
  warn(`a test for ${names} finds nothing, as in earlier releases. For the answers of Node.js, add \`import "node:process"\``);
}

/** Gives the variables to an application that has brought a `process` of its own. */
export function shareVariables() {
  const process = Object.getOwnPropertyDescriptor(globalThis, "process")?.value;
  if (!process || process === builtin("process") || !hasVariables()) return;

  process.env = Object.assign(process.env ?? {}, env);
}
