// Adds to QuickJS what programs and packages expect of every JavaScript runtime.

import engine from "millrace:engine";

import { AbortController, AbortSignal } from "./abort.js";
import { structuredClone } from "./clone.js";
import { Collator, stringMethods } from "./collator.js";
import { console } from "./console.js";
import { DateTimeFormat, dateMethods } from "./date-format.js";
import { Date } from "./date-text.js";
import { TextDecoder, TextEncoder } from "./encoding.js";
import { CustomEvent, Event, EventTarget } from "./event-target.js";
import { fetch } from "./fetch.js";
import { Headers } from "./headers.js";
import { ListFormat } from "./list-format.js";
import { callable, isLenient } from "./locales.js";
import { clearImmediate, clearTimeout, clockMs, setImmediate, setInterval, setTimeout } from "./loop.js";
import { NumberFormat, numberMethods } from "./number-format.js";
import { crypto, random } from "./random.js";
import { Request } from "./request.js";
import { Response } from "./response.js";
import { sortMethods } from "./sort.js";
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
const lacking = ["DisplayNames", "Locale", "PluralRules", "RelativeTimeFormat", "Segmenter"].map((name) => [
  name,
  function () {
    throw new TypeError(`the component has no Intl.${name}: use a package that brings its own data`);
  },
]);
const Intl = {
  Collator: callable(Collator),
  DateTimeFormat: callable(DateTimeFormat),
  ListFormat,
  NumberFormat: callable(NumberFormat),
  ...Object.fromEntries(lacking),
};

const performance = {
  now: clockMs,
  /** The engine's own is the time of the snapshot. */
  get timeOrigin() {
    return globalThis.Date.now() - clockMs();
  },
};

// A bundled SDK cannot import the codec.
Object.defineProperty(globalThis, Symbol.for("millrace.codec"), { value: engine.codec });
define(globalThis, { setTimeout, setInterval, clearTimeout, clearInterval: clearTimeout, setImmediate, clearImmediate });
define(globalThis, { console, crypto, structuredClone, Intl, TextDecoder, TextEncoder, URL, URLSearchParams });
define(globalThis, { fetch, Headers, Request, Response });
define(globalThis, { AbortController, AbortSignal, CustomEvent, Event, EventTarget, performance });
define(globalThis, { Date });
define(Date.prototype, { constructor: Date });
define(Math, { random });
for (const prototype of [Array.prototype, Object.getPrototypeOf(Int8Array.prototype)]) define(prototype, sortMethods(prototype));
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
// The engine escapes only the other two line terminators.
const engineSource = /** @type {() => string} */ (Object.getOwnPropertyDescriptor(RegExp.prototype, "source")?.get);
Object.defineProperty(RegExp.prototype, "source", {
  get() {
    const escaped = (/** @type {string} */ found) =>
      found.endsWith("\u2028") ? "\\u2028" : found.endsWith("\u2029") ? "\\u2029" : found;
    const source = engineSource.call(this);
    return source.includes("\u2028") || source.includes("\u2029") ? source.replace(/\\?[^]/g, escaped) : source;
  },
});
Error.stackTraceLimit = FRAMES_MAX;
