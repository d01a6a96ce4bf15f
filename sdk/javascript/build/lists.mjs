// Describes how a locale joins the items of a list, for `runtime/list-format.js`.

const TYPES = ["conjunction", "disjunction", "unit"];
const STYLES = ["long", "short", "narrow"];

/**
 * Returns the separators for each "TYPE STYLE": that of a pair, and the first, middle and last ones of a longer list.
 * Returns null if a locale needs more than separators.
 * @param {string} locale
 */
export function listsOf(locale) {
  // The Hebrew "and" depends on the script of the next item.
  if (/^he\b/.test(locale)) return null;

  /** @type {Record<string, string[]>} */
  const lists = {};
  for (const type of TYPES) {
    for (const style of STYLES) {
      const format = new Intl.ListFormat(locale, /** @type {Intl.ListFormatOptions} */ ({ type, style }));
      const around = (/** @type {number} */ count) => format.format(Array(count).fill("\0")).split("\0");
      const [pair, longer] = [around(2), around(4)];
      if ([pair, longer].some((texts) => texts[0] !== "" || texts.at(-1) !== "")) return null;

      lists[`${type} ${style}`] = [pair[1], ...longer.slice(1, -1)];
    }
  }
  return lists;
}
