// Describes the forms of `Intl.NumberFormat` in a locale, by style or currency.

const CURRENCIES = [
  "AED ARS AUD BDT BGN BHD BRL CAD CHF CLP CNY COP CZK DKK DZD EGP EUR GBP GHS HKD HUF IDR ILS INR ISK JOD JPY KES KRW KWD KZT",
  "LKR MAD MXN MYR NGN NOK NZD OMR PEN PHP PKR PLN QAR RON RSD RUB SAR SEK SGD THB TND TRY TWD UAH USD UYU VND XAF XOF ZAR",
].flatMap((line) => line.split(" "));

/** Returns a locale's way to write numbers, or nothing if it is ASCII's. @param {string} locale */
export function digitsOf(locale) {
  const format = new Intl.NumberFormat(locale);
  const { numberingSystem } = format.resolvedOptions();
  if (numberingSystem === "latn") return {};
  return { numberingSystem, digits: Array.from({ length: 10 }, (_, digit) => format.format(digit)) };
}

/** Leaves out the text of the currency. @param {Intl.NumberFormatPart} part */
const tokenOf = ({ type, value }) => (type === "currency" ? [type] : [type, value]);

/** @param {string} locale @param {Intl.NumberFormatOptions} options */
function formOf(locale, options) {
  const format = new Intl.NumberFormat(locale, options);
  const scale = options.style === "percent" ? 100 : 1;
  const all = (/** @type {Intl.NumberFormatPart[]} */ parts, /** @type {string} */ wanted) =>
    parts.filter(({ type }) => type === wanted).map(({ value }) => value);
  const long = new Intl.NumberFormat(locale, { ...options, minimumFractionDigits: 1 }).formatToParts(1e9 / scale);
  /** The field `integer` or `infinity` stands for all digits. */
  const template = (/** @type {number} */ number) =>
    format
      .formatToParts(number / scale)
      .filter(({ type }) => type !== "decimal" && type !== "fraction")
      .map(tokenOf);
  return {
    positive: template(1),
    negative: template(-1),
    // Only digits are kept apart from a currency's letters.
    nonFinite: { positive: template(Infinity), negative: template(-Infinity) },
    group: all(long, "group")[0],
    decimal: all(long, "decimal")[0],
    groupSize: all(long, "integer")[1].length,
    groupedFrom: all(format.formatToParts(1_000 / scale), "group").length > 0 ? 4 : 5,
    nan: all(format.formatToParts(NaN), "nan")[0],
    fractionMin: format.resolvedOptions().minimumFractionDigits,
    fractionMax: format.resolvedOptions().maximumFractionDigits,
  };
}

/** @param {string} locale */
export function numbersOf(locale) {
  return { decimal: formOf(locale, {}), percent: formOf(locale, { style: "percent" }), ...digitsOf(locale) };
}

/**
 * Returns the `forms` that currencies share, and a table for each `currencyDisplay`. Its entries have the position of a form, and
 * the currency's text unless that is its code. A table leaves out the currencies whose text is the same as in the one before.
 * @param {string} locale
 */
export function currenciesOf(locale) {
  /** @type {object[]} */
  const forms = [];
  /** The positions of the forms, by some samples. @type {Map<string, number>} */
  const places = new Map();
  /** @type {Record<string, Record<string, unknown[]>>} */
  const tables = { code: {}, symbol: {}, narrowSymbol: {} };

  for (const currency of CURRENCIES) {
    let lastText;
    for (const [currencyDisplay, table] of Object.entries(tables)) {
      const options = /** @type {Intl.NumberFormatOptions} */ ({ style: "currency", currency, currencyDisplay });
      const format = new Intl.NumberFormat(locale, options);
      const positive = format.formatToParts(1e6);
      const text = positive.find(({ type }) => type === "currency")?.value;
      if (text === lastText) continue;
      lastText = text;

      const others = [-1, Infinity, -Infinity].flatMap((number) => format.formatToParts(number));
      const samples = JSON.stringify([...positive, ...others].map(tokenOf));
      if (!places.has(samples)) places.set(samples, forms.push(formOf(locale, options)) - 1);
      table[currency] = text === currency ? [places.get(samples)] : [places.get(samples), text];
    }
  }
  return { forms, ...tables };
}
