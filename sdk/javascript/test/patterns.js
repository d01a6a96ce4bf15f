// Seeded regular expressions, and texts to try them on.

const LETTERS = [
  ..."aabbABkKsS1_- \n\0\\é",
  "É",
  "ß",
  "ẞ",
  "ſ",
  "\u212a",
  "σ",
  "ς",
  "İ",
  "ı",
  "ǅ",
  "µ",
  "😀",
  "𐐀",
  "𐐨",
  "\ud83d",
  "\ude00",
  "\u2028",
];
const ESCAPES =
  String.raw`\d \D \w \W \s \S \n \x41 \u0062 \u{1F600} \ud83d\ude00 \cJ \0 \. \/ \p{L} \P{L} \p{Lu} \P{Lu} \p{Ll} \p{N} \p{sc=Greek} \p{ASCII} \p{Emoji}`.split(
    " ",
  );
const RANGES = ["a-z", "A-Z", "0-9", "K-k", "à-ÿ", "\\0-\\x7f", "\\u0100-\\uffff", "😀-😎", "𐐀-𐐧", "\\b", "\\-"];
const ODD =
  String.raw`{ } ] {1 {,2} \c \c1 \8 \01 \101 \400 \k \a \- \x4 \u12 \u{ \p \p{Nope} \p{RGI_Emoji} [\c1] [\c] [\w-a] [a-\d] [b-a] [\B] [\1] [a&&&b] [(] [a!!b] [\&] [|] [\k] ( ) * (?i:a) \q{a}`.split(
    " ",
  );
const NOISE = [..."\\\\\\[]()^$-|?*+{},<>=!:&/.abckpuxBW0128\0", "(a)", "(?<n1>b)"];
const COUNTS = ["*", "+", "?", "{2}", "{0}", "{0,2}", "{1,3}", "{2,}"];

/** Returns the source and the flags of a pattern, which may be invalid. */
export function randomPattern({ below, pick, some }, mode = pick(["", "", "u", "v"])) {
  const flags = [..."dgimsy"].filter((flag) => below(flag === "i" ? 2 : 4) === 0).join("") + mode;
  let groups = 0;
  // Few letters and many groups make the captures matter.
  const style = pick(["groups", "groups", "all", "all", "all", "noise"]);
  const letter = () => pick(style === "groups" || below(2) ? ["a", "b"] : LETTERS);
  const member = (depth) => {
    if (mode === "v" && depth > 0 && below(3) === 0)
      return below(2) ? set(depth - 1) : `\\q{${some(2, () => some(3, letter).join("")).join("|")}}`;
    return pick([letter, letter, () => pick(ESCAPES), () => pick(RANGES)])();
  };
  const set = (depth) => {
    // Node.js 20 does not ignore the case of letters in set operations.
    const operator = mode === "v" && !flags.includes("i") ? pick(["", "", "--", "&&"]) : "";
    const members = operator
      ? [member(depth), member(depth), ...some(below(2), () => member(depth))]
      : some(3, () => member(depth));
    return `[${pick(["", "", "^"])}${members.join(operator)}]`;
  };
  const atom = (depth) => {
    const kind = style === "groups" ? pick(depth > 0 ? [0, 8, 10, 10, 12, 12] : [0, 0, 0, 8]) : below(depth > 0 ? 16 : 10);
    if (kind < 4) return letter();
    if (kind < 6) return pick([".", ...ESCAPES]);
    if (kind < 8) return set(2);
    if (kind < 9) return groups > 0 ? pick(["\\1", `\\${groups}`, "\\k<n1>"]) : letter();
    if (kind < 10) return below(4) ? "." : pick(ODD);
    return `(${kind < 12 ? "?:" : `${++groups === 1 ? "?<n1>" : ""}`}${choice(depth - 1)})`;
  };
  const term = (depth) => {
    const kind = below(12);
    if (kind === 0) return pick(["^", "$", "\\b", "\\B"]);
    if (kind === 1 && depth > 0) return `(?${pick(["=", "!", "<=", "<!"])}${choice(depth - 1)})${below(9) ? "" : pick(COUNTS)}`;
    return atom(depth) + (kind < 7 ? pick(COUNTS) + pick(["", "", "?"]) : "");
  };
  const choice = (depth) =>
    Array.from(
      { length: below(style === "groups" ? 2 : 4) ? 1 : 2 },
      () => some(2, () => term(depth)).join("") || (below(3) ? term(depth) : ""),
    ).join("|");
  const source = style === "noise" ? some(7, () => pick(NOISE)).join("") : choice(style === "groups" ? 2 + below(2) : below(3));
  // With the flag v, Node.js 20 repeats `[^]` too seldom.
  return [mode === "v" ? source.replaceAll("[^]", ".") : source, flags];
}

/** Returns what the methods of strings and patterns make of some texts. */
export function matches({ below, pick, some }, pattern) {
  // Against the standard, Node.js finds empty matches between the halves of a character.
  const splitsPairs = /[uv]/.test(pattern.flags) && /\\B|\(\?<?!|\\[1-9k]/.test(pattern.source);
  const letters = splitsPairs ? LETTERS.filter((letter) => letter.length === 1 && letter !== "\ud83d") : LETTERS;
  return Array.from({ length: 6 }, () => {
    const others = below(2) ? ["a", "b"] : letters;
    const text = some(5, () => pick(below(2) ? ["a", "b"] : others)).join("");
    pattern.lastIndex = below(3);
    const found = pattern.exec(text);
    const first = found && [[...found], found.index, { ...found.groups }, found.indices && [...found.indices], pattern.lastIndex];
    pattern.lastIndex = 0;
    const other = pick([
      () => text.replace(pattern, "<$&$1>"),
      () => text.split(pattern),
      () => text.search(pattern),
      () => text.match(pattern)?.slice(),
      () => (pattern.global ? Array.from(text.matchAll(pattern), ({ index }) => index) : pattern.test(text)),
    ]);
    return [text, first, other()];
  });
}

/** Returns a seeded pattern with all that it does, or with the name of its error. */
export function usePattern(random) {
  const [source, flags] = randomPattern(random);
  try {
    const pattern = new RegExp(source, flags);
    return [source, flags, matches(random, pattern), pattern.source.replaceAll("\\/", "/")];
  } catch (error) {
    return [source, flags, error.name];
  }
}
