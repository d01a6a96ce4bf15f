// `Intl.NumberFormat` and the `toLocaleString` of numbers: decimals, percentages and the usual currencies.

import { localeOf, refuseOptions, supportedLocalesOf, withDigits } from "./locales.js";

const FIXED = {
  notation: "standard",
  signDisplay: "auto",
  currencySign: "standard",
  minimumSignificantDigits: undefined,
  maximumSignificantDigits: undefined,
  roundingMode: "halfExpand",
  roundingIncrement: 1,
  roundingPriority: "auto",
  trailingZeroDisplay: "auto",
};

/**
 * @param {Record<string, any>} options
 * @param {string} name
 * @param {number} min
 * @param {number} max
 * @returns {number | undefined}
 */
function digitsOption(options, name, min, max) {
  if (options[name] === undefined) return undefined;
  if (options[name] >= min && options[name] <= max) return Math.floor(options[name]);
  throw new RangeError(`${name} value is out of range.`);
}

/**
 * Returns a number times 10 to the `power`, rounded half up. Like ICU, it rounds the shortest decimal form, not the binary one.
 * @param {number | bigint} number Not negative. @param {number} power
 */
function scaled(number, power) {
  const [mantissa, exponent = 0] = String(number).split("e");
  const [whole, fraction = ""] = mantissa.split(".");
  const shift = Number(exponent) - fraction.length + power;
  const [digits, unit] = [BigInt(whole + fraction), 10n ** BigInt(Math.abs(shift))];
  return String(shift >= 0 ? digits * unit : (digits + unit / 2n) / unit);
}

/** The values of `currencyDisplay`. A currency that has no text of one kind has that of the next. */
const DISPLAYS = ["narrowSymbol", "symbol", "code"];

/** @param {unknown} locales @param {string} currency @param {string} display */
function currencyForm(locales, currency, display) {
  if (!DISPLAYS.includes(display)) {
    throw new RangeError(`Intl.NumberFormat does not support currencyDisplay: "${display}" here: use "symbol" or "code"`);
  }

  const [, currencies] = localeOf(locales, "currencies");
  const table = DISPLAYS.slice(DISPLAYS.indexOf(display)).find((name) => Object.hasOwn(currencies[name], currency));
  if (!table) return undefined;

  const [place, symbol = currency] = currencies[table][currency];
  return { ...currencies.forms[place], symbol };
}

export class NumberFormat {
  #form;
  #ownDigits;
  #options;

  /** @param {unknown} [locales] @param {Record<string, any>} [options] */
  constructor(locales, options = {}) {
    const [locale, forms] = localeOf(locales, "numbers");
    const { numberingSystem = "latn" } = forms;
    refuseOptions("Intl.NumberFormat", options, FIXED);
    refuseOptions("Intl.NumberFormat", options, { numberingSystem });
    const { style = "decimal", useGrouping = "auto", currencyDisplay = "symbol" } = options;
    if (style === "currency" && options.currency === undefined)
      throw new TypeError("Currency code is required with currency style.");
    const currency = style === "currency" ? String(options.currency).toUpperCase() : undefined;
    // The catalog of an earlier release has some currencies among the styles.
    const isAmongStyles = Object.hasOwn(forms, currency ?? style) && (!currency || currencyDisplay === "symbol");
    this.#form = isAmongStyles ? forms[currency ?? style] : currency && currencyForm(locales, currency, currencyDisplay);
    this.#ownDigits = forms.digits;
    if (!this.#form) {
      throw new RangeError(
        `Intl.NumberFormat does not support ${currency ?? style} here: format a decimal, and add the unit to it`,
      );
    }
    const [min, max] = ["minimumFractionDigits", "maximumFractionDigits"].map((name) => digitsOption(options, name, 0, 20));
    const minimumFractionDigits = min ?? Math.min(this.#form.fractionMin, max ?? Infinity);
    const maximumFractionDigits = max ?? Math.max(this.#form.fractionMax, minimumFractionDigits);
    if (minimumFractionDigits > maximumFractionDigits) throw new RangeError("maximumFractionDigits value is out of range.");
    this.#options = {
      locale,
      numberingSystem,
      style,
      ...(currency && { currency }),
      minimumIntegerDigits: digitsOption(options, "minimumIntegerDigits", 1, 21) ?? 1,
      minimumFractionDigits,
      maximumFractionDigits,
      useGrouping: useGrouping === true ? "always" : useGrouping || false,
    };
  }

  /** @param {number | bigint} number Finite and not negative. */
  #digits(number) {
    const { style, minimumIntegerDigits, minimumFractionDigits, maximumFractionDigits, useGrouping } = this.#options;
    const { group, decimal, groupSize, groupedFrom } = this.#form;
    const digits = scaled(number, maximumFractionDigits + (style === "percent" ? 2 : 0)).padStart(
      maximumFractionDigits + minimumIntegerDigits,
      "0",
    );
    let whole = digits.slice(0, digits.length - maximumFractionDigits);
    const fraction = digits.slice(whole.length).replace(/0+$/, "").padEnd(minimumFractionDigits, "0");
    const parts = fraction
      ? [
          ["decimal", decimal],
          ["fraction", fraction],
        ]
      : [];
    if (useGrouping && whole.length >= (useGrouping === "always" ? 4 : useGrouping === "min2" ? 5 : groupedFrom)) {
      for (let size = 3; whole.length > size; whole = whole.slice(0, -size), size = groupSize) {
        parts.unshift(["group", group], ["integer", whole.slice(-size)]);
      }
    }
    return [["integer", whole], ...parts];
  }

  /** @param {unknown} value */
  formatToParts(value) {
    const number = typeof value === "bigint" ? value : Number(value);
    const isNegative = number < 0 || Object.is(number, -0);
    const size = isNegative ? -number : number;
    const special = Number.isNaN(size) ? [["nan", this.#form.nan]] : size === Infinity && [["infinity", "∞"]];
    const templates = (special && this.#form.nonFinite) || this.#form;
    /** @type {string[][]} */
    const template = templates[isNegative ? "negative" : "positive"];
    return template
      .flatMap((part) => (part[0] === "integer" || part[0] === "infinity" ? special || this.#digits(size) : [part]))
      .map(([type, text = this.#form.symbol]) => ({ type, value: withDigits(text, this.#ownDigits) }));
  }

  /** Bound to its format, as in the standard. */
  get format() {
    return (/** @type {unknown} */ number) =>
      this.formatToParts(number)
        .map(({ value }) => value)
        .join("");
  }

  resolvedOptions() {
    return { ...this.#options };
  }

  static supportedLocalesOf = supportedLocalesOf;
}

export const numberMethods = {
  /** @param {unknown} [locales] @param {Record<string, any>} [options] */
  toLocaleString(locales, options) {
    return new NumberFormat(locales, options).format(this.valueOf());
  },
};
