// Describes the order of a locale's characters. Each has a list of weights: the ranks of its letter, its accent and its case.

const range = (/** @type {number} */ first, /** @type {number} */ last) =>
  Array.from({ length: last - first + 1 }, (_, at) => String.fromCodePoint(first + at));

/** ASCII, signs of prose, and the Latin, Greek and Cyrillic letters that are a base letter with or without accents. */
const CHARACTERS = [
  ..."\t\n\r§°«»£¥€–—‘’“”„øØłŁđĐıșȘțȚơƠưƯіІїЇєЄґҐάέήίόύώΆΈΉΊΌΎΏ",
  ...range(0x20, 0x7e),
  ...[...range(0xc0, 0x17f), ...range(0x1ea0, 0x1ef9)].filter((letter) => letter.normalize("NFD").length > 1),
  ...[...range(0x391, 0x3a9), ...range(0x3b1, 0x3c9), ...range(0x410, 0x44f), ..."ёЁ"].filter(
    (letter) => /\p{L}/u.test(letter) && letter !== "ς",
  ),
];

/**
 * Returns nothing if the locale has rules for pairs of letters, for punctuation, or for the order of accents and capitals.
 * @param {string} locale
 */
export function alphabetOf(locale) {
  if (new Intl.Collator(locale).resolvedOptions().ignorePunctuation) return null;

  const [letters, accents, capitals] = ["base", "accent", "variant"].map(
    (sensitivity) => new Intl.Collator(locale, /** @type {any} */ ({ sensitivity })).compare,
  );
  /** @type {Record<string, number[][]>} */
  const table = {};
  let [letter, accent, capital] = [0, 0, 0];
  const sorted = [...CHARACTERS].sort(capitals);
  for (const [at, character] of sorted.entries()) {
    const before = sorted[at - 1] ?? "";
    if (letters(before, character) !== 0) [letter, accent, capital] = [letter + 1, 0, 0];
    else if (accents(before, character) !== 0) [accent, capital] = [accent + 1, 0];
    else capital++;
    table[character] = [[letter, accent, capital]];
  }
  // It counts as "ss", with an accent after all others.
  if (letters("ß", "ss") === 0)
    table["ß"] = [
      [table.s[0][0], accents("ß", "ss") && sorted.length, 0],
      [table.s[0][0], 0, Number(!accents("ß", "ss"))],
    ];
  const plain = range(0x61, 0x7a);
  const pairs = plain.flatMap((first) => plain.map((second) => first + second));
  const rank = (/** @type {string} */ pair) => table[pair[0]][0][0] * sorted.length + table[pair[1]][0][0];
  const hasPairs = pairs.sort(letters).some((pair, at) => at > 0 && rank(pairs[at - 1]) > rank(pair));
  return hasPairs || capitals("côte", "coté") < 0 || capitals("A", "a") < 0 ? null : table;
}
