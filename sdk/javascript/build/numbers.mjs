// Describes the forms of `Intl.NumberFormat` in a locale, by style or currency.

const CURRENCIES = "USD EUR GBP JPY CNY CHF CAD AUD NZD SEK NOK DKK PLN CZK INR BRL MXN KRW SGD HKD ZAR TRY".split(" ");

/** @param {string} locale @param {Intl.NumberFormatOptions} options */
function formOf(locale, options) {
  const format = new Intl.NumberFormat(locale, options);
  const scale = options.style === "percent" ? 100 : 1;
  const all = (/** @type {Intl.NumberFormatPart[]} */ parts, /** @type {string} */ wanted) =>
    parts.filter(({ type }) => type === wanted).map(({ value }) => value);
  const long = new Intl.NumberFormat(locale, { ...options, minimumFractionDigits: 1 }).formatToParts(1e9 / scale);
  /** The field `integer` stands for all digits. */
  const template = (/** @type {number} */ number) =>
    format
      .formatToParts(number / scale)
      .flatMap(({ type, value }) => (type === "decimal" || type === "fraction" ? [] : [[type, value]]));
  return {
    positive: template(1),
    negative: template(-1),
    group: all(long, "group")[0],
    decimal: all(long, "decimal")[0],
    groupSize: all(long, "integer")[1].length,
    groupedFrom: all(format.formatToParts(1_000 / scale), "group").length > 0 ? 4 : 5,
    nan: all(format.formatToParts(NaN), "nan")[0],
    fractionMin: format.resolvedOptions().minimumFractionDigits,
    fractionMax: format.resolvedOptions().maximumFractionDigits,
  };
}

/** Returns nothing for a locale with other digits. @param {string} locale */
export function numbersOf(locale) {
  if (new Intl.NumberFormat(locale).resolvedOptions().numberingSystem !== "latn") return null;
  return {
    decimal: formOf(locale, {}),
    percent: formOf(locale, { style: "percent" }),
    ...Object.fromEntries(CURRENCIES.map((currency) => [currency, formOf(locale, { style: "currency", currency })])),
  };
}
