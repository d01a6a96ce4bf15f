// Adds to QuickJS what programs and packages expect of every JavaScript runtime.

import { AbortController, AbortSignal } from "./abort.js";
import { structuredClone } from "./clone.js";
import { Collator, stringMethods } from "./collator.js";
import { console } from "./console.js";
import { DateTimeFormat, dateMethods } from "./date-format.js";
import { Date } from "./date-text.js";
import { TextDecoder, TextEncoder } from "./encoding.js";
import { Headers, Response, fetch } from "./fetch.js";
import { callable, isLenient } from "./locales.js";
import { clearTimeout, queueMicrotask, setInterval, setTimeout } from "./loop.js";
import { NumberFormat, numberMethods } from "./number-format.js";
import { Promise } from "./promise.js";
import { crypto, random } from "./random.js";
import "./regexp.js";
import { sortMethods } from "./sort.js";
// It takes the engine's `Promise` before this module replaces it.
import "./unlowered.js";
import { URL, URLSearchParams } from "./url.js";

/** Maximum number of frames of an error. Those of packages count, although they are not shown. */
const FRAMES_MAX = 50;

/** Adds properties that loops do not see, like those that are built in. @param {object} target @param {object} values */
function define(target, values) {
  for (const [name, value] of Object.entries(values))
    Object.defineProperty(target, name, { value, writable: true, configurable: true });
}

/**
 * Replaces methods of the engine. A program without exact values may have their results in its keys, so it still gets those
 * if it asks for no locale and no option.
 * @param {any} prototype @param {Record<string, Function>} methods
 */
function localize(prototype, methods) {
  for (const [name, method] of Object.entries(methods)) {
    const [original, first] = [prototype[name], name === "localeCompare" ? 1 : 0];
    /** @this {unknown} @param {unknown[]} given */
    function chosen(...given) {
      return (isLenient && given[first] === undefined && given[first + 1] === undefined ? original : method).apply(this, given);
    }
    define(prototype, { [name]: chosen });
  }
}

/** Without these, packages would fall back to English without a word. */
const lacking = ["DisplayNames", "ListFormat", "Locale", "PluralRules", "RelativeTimeFormat", "Segmenter"].map((name) => [
  name,
  function () {
    throw new TypeError(`the component has no Intl.${name}: use a package that brings its own data`);
  },
]);
const Intl = {
  Collator: callable(Collator),
  DateTimeFormat: callable(DateTimeFormat),
  NumberFormat: callable(NumberFormat),
  ...Object.fromEntries(lacking),
};

define(globalThis, { Promise, queueMicrotask, setTimeout, setInterval, clearTimeout, clearInterval: clearTimeout });
define(globalThis, { console, crypto, structuredClone, Intl, TextDecoder, TextEncoder, URL, URLSearchParams });
define(globalThis, { fetch, Headers, Response, AbortController, AbortSignal });
define(globalThis, { Date });
define(Date.prototype, { constructor: Date });
define(Math, { random });
for (const prototype of [Array.prototype, Object.getPrototypeOf(Int8Array.prototype)]) define(prototype, sortMethods(prototype));
// The engine's returns negative numbers if the width is a multiple of 32.
const { asUintN } = BigInt;
define(BigInt, {
  /** @param {number} bits @param {bigint} value */
  asUintN(bits, value) {
    const result = asUintN(bits, value);
    return result < 0n ? result + (1n << BigInt(Math.trunc(bits))) : result;
  },
});
localize(Date.prototype, dateMethods);
localize(Number.prototype, numberMethods);
localize(BigInt.prototype, numberMethods);
localize(String.prototype, stringMethods);
/** @this {any[]} @param {unknown[]} given */
function toLocaleString(...given) {
  return Array.from(this, (item) => item?.toLocaleString(...given) ?? "").join(",");
}
define(Array.prototype, { toLocaleString });
define(Object.getPrototypeOf(Int8Array.prototype), { toLocaleString });
// The engine lacks these, and `undefined` would pass for a group that has not matched.
for (const name of [..."123456789&+`'_"].map((end) => `$${end}`).concat("lastMatch", "lastParen", "leftContext", "rightContext")) {
  Object.defineProperty(RegExp, name, {
    configurable: true,
    get() {
      throw new TypeError(`the component has no RegExp.${name}: use the result of exec() or match()`);
    },
  });
}
// It would return a promise of the engine's. Node.js 20 lacks it too.
Reflect.deleteProperty(Array, "fromAsync");
Error.stackTraceLimit = FRAMES_MAX;
