// `Intl.ListFormat`, with the separators that `build/lists.mjs` has found in Node.js.

import { localeOf, supportedLocalesOf } from "./locales.js";

/** Spanish avoids repeating a sound: "y" becomes "e" before an i, and "o" becomes "u" before an o. @type {[string, RegExp, string][]} */
const SPANISH_CHANGES = [
  [" y ", /^(i|hi(?![ae]))/i, " e "],
  [" o ", /^(o|ho|8|11( |$))/i, " u "],
];

export class ListFormat {
  #options;
  /** @type {string[]} */
  #separators;

  /** @param {unknown} [locales] @param {Record<string, any>} [options] */
  constructor(locales, { type = "conjunction", style = "long" } = {}) {
    const [locale, lists] = localeOf(locales, "lists");
    this.#options = { locale, type, style };
    this.#separators = lists[`${type} ${style}`];
    if (!this.#separators) throw new RangeError(`Intl.ListFormat has no type ${type} with the style ${style}`);
  }

  /** @param {string[]} items @param {number} at The position of the item after the separator. */
  #separator(items, at) {
    const [ofPair, first, middle, last] = this.#separators;
    if (at < items.length - 1) return at === 1 ? first : middle;

    const separator = items.length === 2 ? ofPair : last;
    if (!/^es\b/.test(this.#options.locale)) return separator;
    const change = SPANISH_CHANGES.find(([usual, start]) => usual === separator && start.test(items[at]));
    return change?.[2] ?? separator;
  }

  /** @param {Iterable<string>} [list] */
  formatToParts(list = []) {
    const items = [...list];
    if (items.some((item) => typeof item !== "string")) throw new TypeError("Intl.ListFormat takes only strings");

    const parts = items.flatMap((value, at) => [
      { type: "literal", value: at === 0 ? "" : this.#separator(items, at) },
      { type: "element", value },
    ]);
    return parts.filter(({ value }) => value !== "");
  }

  /** @param {Iterable<string>} [list] */
  format(list) {
    const values = this.formatToParts(list).map(({ value }) => value);
    return values.join("");
  }

  resolvedOptions() {
    return { ...this.#options };
  }

  static supportedLocalesOf = supportedLocalesOf;
}
