// Makes regular expressions give the results of the language's standard. The engine has these faults:
//
// - it accepts the flag `v`, but ignores what it means;
// - with the flags `iu`, it does not ignore the case in `\p`, `\b` and `[\W]`;
// - a repetition keeps the captures of its earlier rounds;
// - it starts a match in the middle of a surrogate pair.
//
// Nothing sees a literal before it is used, so each pattern is examined in `exec`, which all other methods call.

import { Matcher } from "./regexp-matcher.js";
import { keepsOldCaptures, parsed, rewritten } from "./regexp-syntax.js";

/** Maximum number of sources that are remembered. */
const SOURCES_MAX = 1_000;

/** Without the flag `v`, the engine is right about a source that has none of these. */
const SUSPECT = /\\[bBkpPW]|\)[*+{]/;

const prototype = RegExp.prototype;
const engineExec = prototype.exec;
const engineSource = /** @type {() => string} */ (Object.getOwnPropertyDescriptor(prototype, "source")?.get);

/** @typedef {{ pattern: RegExp, matcher?: Matcher }} Mended `pattern` has the engine's `exec`. */

/**
 * `false` for a source that is not suspect, and otherwise what replaces it, by flags.
 * @type {Map<string, false | Map<string, Mended | undefined>>}
 */
const known = new Map();
/** The last source that was not suspect. Comparing with it is faster than searching `known`. */
let lastPlain = "";

/** Calls a function while `exec` is the engine's. It must not run the application's code. @template T @param {() => T} run */
function withEngine(run) {
  const usual = prototype.exec;
  prototype.exec = engineExec;
  try {
    return run();
  } finally {
    prototype.exec = usual;
  }
}

/** @param {string} source @param {string} flags @returns {Mended | undefined} */
function mend(source, flags) {
  const [right, rightFlags] = [rewritten(source, flags), flags.replace("v", "u")];
  const tree = parsed(right, rightFlags);
  const matcher = keepsOldCaptures(tree) ? new Matcher(tree, right, rightFlags) : undefined;
  return matcher || right !== source || rightFlags !== flags ? { pattern: new RegExp(right, rightFlags), matcher } : undefined;
}

/** Returns what replaces a pattern, unless the engine is right about it. @param {RegExp} pattern */
function mendedOf(pattern) {
  const source = engineSource.call(pattern);
  if (source === lastPlain && !pattern.unicodeSets) return undefined;
  let byFlags = known.get(source);
  if (byFlags === false && !pattern.unicodeSets) return void (lastPlain = source);
  if (!byFlags) {
    if (known.size >= SOURCES_MAX) known.clear();
    byFlags = (pattern.unicodeSets || engineExec.call(SUSPECT, source) !== null) && new Map();
    known.set(source, byFlags);
    if (!byFlags) return undefined;
  }
  const { flags } = pattern;
  if (!byFlags.has(flags))
    byFlags.set(
      flags,
      withEngine(() => mend(source, flags)),
    );
  return byFlags.get(flags);
}

const methods = {
  /** @this {RegExp} @param {unknown} given */
  exec(given) {
    const mended = mendedOf(this);
    const text = `${given}`;
    const start = this.lastIndex;
    if (start > 0 && (text.codePointAt(start - 1) ?? 0) > 0xffff && /[gy]/.test(this.flags) && /[uv]/.test(this.flags)) {
      this.lastIndex = start - 1;
    }
    if (!mended) return engineExec.call(this, text);
    const { pattern, matcher } = mended;
    pattern.lastIndex = this.lastIndex;
    const found = withEngine(() => (matcher ? matcher.exec(text, pattern) : pattern.exec(text)));
    if (pattern.global || pattern.sticky) this.lastIndex = pattern.lastIndex;
    return found;
  },
};
const { exec } = methods;
prototype.exec = /** @type {any} */ (exec);

/**
 * Calls a method with the flag `u` in place of `v`, so that it steps over whole characters.
 * @param {Function} method @param {RegExp} pattern @param {unknown[]} given
 */
function withFlagU(method, pattern, ...given) {
  mendedOf(pattern);
  const twin = new RegExp(pattern.source, pattern.flags.replace("v", "u"));
  twin.lastIndex = pattern.lastIndex;
  const result = method.apply(twin, given);
  pattern.lastIndex = twin.lastIndex;
  return result;
}

// These methods call `exec` for each match, or even for each character. So they examine the pattern only once.
for (const name of /** @type {const} */ ([Symbol.match, Symbol.matchAll, Symbol.replace, Symbol.split])) {
  /** @type {Function} */
  const method = prototype[name];
  /** @this {RegExp} @param {unknown} text @param {unknown} more */
  function checked(text, more) {
    const isPlain = typeof text === "string" && typeof more !== "function" && this.exec === exec && this.lastIndex === 0;
    if (!isPlain || mendedOf(this)) return this.unicodeSets ? withFlagU(method, this, text, more) : method.call(this, text, more);
    prototype.exec = engineExec;
    try {
      return method.call(this, text, more);
    } finally {
      prototype.exec = /** @type {any} */ (exec);
    }
  }
  Reflect.set(prototype, name, checked);
}

// The engine escapes only the other two ends of lines.
Object.defineProperty(prototype, "source", {
  get() {
    const escaped = (/** @type {string} */ found) =>
      found.endsWith("\u2028") ? "\\u2028" : found.endsWith("\u2029") ? "\\u2029" : found;
    const source = engineSource.call(this);
    return source.includes("\u2028") || source.includes("\u2029") ? source.replace(/\\?[^]/g, escaped) : source;
  },
});
