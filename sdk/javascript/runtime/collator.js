// `Intl.Collator` and `localeCompare`, for the letters and signs whose order Node.js has described.

import { console } from "./console.js";
import { isLenient, localeOf, refuseOptions, supportedLocalesOf } from "./locales.js";

/** The levels that each sensitivity compares: letters, accents, case. @type {Record<string, number[]>} */
const LEVELS = { base: [0], accent: [0, 1], case: [0, 2], variant: [0, 1, 2] };

const compareCodePoints = String.prototype.localeCompare;
let hasWarned = false;

/**
 * @typedef {[letter: number | undefined, accent: number, capital: number, text: string]} Weights
 * A character that the locale does not describe has no `letter`.
 */

export class Collator {
  #locale;
  #table;
  #options;

  /** @param {unknown} [locales] @param {Record<string, any>} [options] */
  constructor(locales, options = {}) {
    [this.#locale, this.#table] = localeOf(locales, "alphabets");
    refuseOptions("Intl.Collator", options, {
      usage: "sort",
      caseFirst: "false",
      ignorePunctuation: false,
      collation: "default",
    });
    this.#options = { sensitivity: options.sensitivity ?? "variant", numeric: Boolean(options.numeric) };
    if (!Object.hasOwn(LEVELS, this.#options.sensitivity)) throw new RangeError(`there is no sensitivity ${options.sensitivity}`);
  }

  /** @param {unknown} given @returns {Weights[]} */
  #weights(given) {
    const units =
      String(given)
        .normalize()
        .match(this.#options.numeric ? /\d+|[^]/gu : /[^]/gu) ?? [];
    return units.flatMap((unit) => {
      if (this.#options.numeric && /\d/.test(unit)) return [[this.#table[0][0][0], 0, 0, unit.replace(/^0+/, "")]];
      return (this.#table[unit] ?? [[undefined, 0, 0]]).map((/** @type {number[]} */ weights) => [...weights, unit]);
    });
  }

  /** @param {Weights} one @param {Weights} another */
  #byLetter([letter, , , text], [otherLetter, , , otherText]) {
    if (text === otherText && letter === undefined) return 0;
    if (letter === undefined || otherLetter === undefined) {
      const unknown = JSON.stringify(letter === undefined ? text : otherText);
      throw new RangeError(`the component has no collation data for ${unknown}: compare the strings with < and >`);
    }
    if (letter !== otherLetter || !this.#options.numeric || letter !== this.#table[0][0][0]) return letter - otherLetter;
    return text.length - otherText.length || Number(text > otherText) - Number(text < otherText);
  }

  /** Bound to its collator, as in the standard. */
  get compare() {
    return (/** @type {unknown} */ first, /** @type {unknown} */ second) => {
      const [one, another] = [this.#weights(first), this.#weights(second)];
      for (const level of LEVELS[this.#options.sensitivity]) {
        for (let at = 0; at < one.length && at < another.length; at++) {
          const order = level === 0 ? this.#byLetter(one[at], another[at]) : Number(one[at][level]) - Number(another[at][level]);
          if (order !== 0) return Math.sign(order);
        }
        if (one.length === another.length) continue;
        // An unknown character may be one that does not count.
        const [next] = [...one.slice(another.length), ...another.slice(one.length)];
        this.#byLetter(next, [0, 0, 0, ""]);
        return Math.sign(one.length - another.length);
      }
      return 0;
    };
  }

  resolvedOptions() {
    const { sensitivity, numeric } = this.#options;
    return {
      locale: this.#locale,
      usage: "sort",
      sensitivity,
      ignorePunctuation: false,
      collation: "default",
      numeric,
      caseFirst: "false",
    };
  }

  static supportedLocalesOf = supportedLocalesOf;
}

/** @param {"toUpperCase" | "toLowerCase"} method */
const casing = (method) =>
  /** @this {string} @param {unknown} [locales] */
  function (locales) {
    const [tag = ""] = [locales ?? []].flat();
    const hasOwnRules = (method === "toUpperCase" ? /^(tr|az|lt|el|hy)\b/i : /^(tr|az|lt)\b/i).test(String(tag));
    if (hasOwnRules) throw new RangeError(`the component lacks the case mappings of '${tag}': use ${method}()`);
    return String(this)[method]();
  };

export const stringMethods = {
  /** @param {unknown} other @param {unknown} [locales] @param {Record<string, any>} [options] */
  localeCompare(other, locales, options) {
    try {
      return new Collator(locales, options).compare(this, other);
    } catch (error) {
      if (!isLenient) throw error;
      if (!hasWarned) console.warn(`localeCompare() compares code points, because ${/** @type {Error} */ (error).message}`);
      hasWarned = true;
      return compareCodePoints.call(this, String(other));
    }
  },
  toLocaleUpperCase: casing("toUpperCase"),
  toLocaleLowerCase: casing("toLowerCase"),
};
