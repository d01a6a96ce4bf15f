// Takes apart the sources of regular expressions. The engine has accepted them, so only the mistakes that it misses are left.

/**
 * A part of a pattern. A `leaf` is one character or an assertion, and the engine matches its source.
 * @typedef {{ kind: "leaf", source: string, isEmpty: boolean }
 *   | { kind: "reference", group: number | string }
 *   | { kind: "sequence" | "choice", parts: Part[] }
 *   | { kind: "group", parts: Part[], number: number }
 *   | { kind: "look", parts: Part[], isBehind: boolean, isNegative: boolean }
 *   | { kind: "repeat", parts: Part[], min: number, max: number, isLazy: boolean, groups: number[] }} Part
 */
/** @typedef {{ root: Part, names: Map<string, number>, groups: number }} Tree */

const { raw } = String;
const ESCAPE = raw`\\c[A-Za-z]|\\x[\dA-Fa-f]{2}|\\u[\dA-Fa-f]{4}`;
const UNICODE_ESCAPE = raw`\\[pPu]\{[^}]*\}|\\u[dD][89abAB][\dA-Fa-f]{2}\\u[dD][c-fC-F][\dA-Fa-f]{2}|${ESCAPE}|\\.`;
const CLASS = raw`\[(?:[^\]\\]|\\.)*\]`;

const UNICODE_ATOMS = new RegExp(`${CLASS}|${UNICODE_ESCAPE}|.`, "gsu");
const MEMBERS = new RegExp(`${UNICODE_ESCAPE}|.`, "gsu");
const UNICODE_ATOM = new RegExp(UNICODE_ATOMS, "suy");
// Before anything but a letter, `\c` is a backslash and a c.
const ATOM = new RegExp(raw`${CLASS}|${ESCAPE}|\\[0-3][0-7]{0,2}|\\[4-7][0-7]?|\\[^c]|.`, "sy");

/** With the flags `iu`, U+017F and U+212A are an s and a k. */
const NOT_WORD = raw`\0-\x2f\x3a-\x40\x5b-\x5e\x60\x7b-\u017e\u0180-\u2129\u212b-\u{10ffff}`;
const BOUNDARIES = new Map([
  [raw`\b`, raw`(?:(?<=\w)(?!\w)|(?<!\w)(?=\w))`],
  [raw`\B`, raw`(?:(?<=\w)(?=\w)|(?<!\w)(?!\w))`],
]);

/** @param {string} source @param {string} flags @param {string} reason */
const invalid = (source, flags, reason) => new SyntaxError(`Invalid regular expression: /${source}/${flags}: ${reason}`);

/** Returns whether a class is valid with the flag `v`, and means what it does with `u`. @param {string} source */
function isPlainClass(source) {
  const members = source.slice(source[1] === "^" ? 2 : 1, -1).match(MEMBERS) ?? [];
  const isDoubled = members.some((member, at) => member === members[at + 1] && /^[!#$%&*+,.:;<=>?@^`~]$/.test(member));
  const shape = members.map((member) => (/^[-()[{}/|]$/.test(member) ? member : "a")).join("");
  return !isDoubled && /^(?:a-a|a)*$/.test(shape);
}

/** Returns a source that the engine understands, with `u` in place of `v`. @param {string} source @param {string} flags */
export function rewritten(source, flags) {
  if (!/[uv]/.test(flags)) return source;
  const atoms = source.match(UNICODE_ATOMS) ?? [];
  const membersOf = (/** @type {string} */ atom) => atom.match(MEMBERS) ?? [];
  if (flags.includes("v")) {
    const isNegated = flags.includes("i") && membersOf(source).some((member) => member.startsWith("\\P"));
    if (isNegated || !atoms.every((atom) => atom[0] !== "[" || isPlainClass(atom))) {
      throw invalid(
        source,
        flags,
        "the component has no set operations, no nested classes, and no \\P with the flag i: use the flag u",
      );
    }
    try {
      RegExp(source, "u");
    } catch (error) {
      throw invalid(source, flags, `${/** @type {Error} */ (error).message}; the component has only what the flag u has`);
    }
  }
  if (!flags.includes("i")) return source;
  const caseless = (/** @type {string} */ atom) => {
    if (atom[0] === "[")
      return membersOf(atom)
        .map((member) => (member === "\\W" ? NOT_WORD : member))
        .join("");
    return /^\\[pP]/.test(atom) ? `[${atom}]` : (BOUNDARIES.get(atom) ?? atom);
  };
  return atoms.map(caseless).join("");
}

/** @param {string} name */
const unescaped = (name) =>
  name.replace(/\\u(?:\{(\w+)\}|(\w{4}))/g, (_, long, short) => String.fromCodePoint(parseInt(long ?? short, 16)));

/** @param {string} source @param {string} flags @returns {Tree} */
export function parsed(source, flags) {
  const isUnicode = flags.includes("u");
  const empty = /** @type {RegExpExecArray} */ (new RegExp(`|${source}`, isUnicode ? "u" : "").exec(""));
  const names = new Map();
  let [at, groups] = [0, 0];
  const take = (/** @type {RegExp} */ token) => {
    token.lastIndex = at;
    const found = token.exec(source);
    if (found) at = token.lastIndex;
    return found;
  };

  /** @param {RegExpExecArray} opening @returns {Part} */
  function group([text, behind, look, name]) {
    const number = look || text === "(?:" ? 0 : ++groups;
    if (name) names.set(unescaped(name), number);
    const parts = [choice()];
    at++;
    if (look) return { kind: "look", parts, isBehind: Boolean(behind), isNegative: look === "!" };
    return number ? { kind: "group", parts, number } : parts[0];
  }

  /** @returns {Part} */
  function atom() {
    const opening = take(/\((?:\?(?::|(<?)([=!])|<([^>]+)>))?/y);
    if (opening) return group(opening);
    const [start, [, name] = []] = [at, (empty.groups && take(/\\k<([^>]+)>/y)) ?? undefined];
    if (name) return { kind: "reference", group: unescaped(name) };
    const number = Number(take(/\\([1-9]\d*)/y)?.[1]);
    if (number < empty.length) return { kind: "reference", group: number };
    at = start;
    const [text] = /** @type {RegExpExecArray} */ (take(isUnicode ? UNICODE_ATOM : ATOM));
    if (empty.groups && text.match(/\\./gs)?.includes("\\k")) throw invalid(source, flags, "a class cannot refer to a group");
    return { kind: "leaf", source: text === "\\" ? "\\\\" : text, isEmpty: /^(?:[$^]|\\[bB])$/.test(text) };
  }

  /** @returns {Part} */
  function term() {
    const [before, part] = [groups, atom()];
    const [, sign, least, comma, most, lazy] = take(/(?:([*+?])|\{(\d+)(,?)(\d*)\})(\??)/y) ?? [];
    if (lazy === undefined) return part;
    const min = Number(least ?? sign === "+");
    const max = sign === "?" ? 1 : sign || comma ? Number(most || Infinity) : min;
    const inner = Array.from({ length: groups - before }, (_, offset) => before + 1 + offset);
    return { kind: "repeat", parts: [part], min, max, isLazy: lazy === "?", groups: inner };
  }

  /** @returns {Part} */
  function choice() {
    /** @type {Part[]} */
    const choices = [];
    do {
      const parts = [];
      while (at < source.length && source[at] !== "|" && source[at] !== ")") parts.push(term());
      choices.push({ kind: "sequence", parts });
    } while (take(/\|/y));
    return choices.length === 1 ? choices[0] : { kind: "choice", parts: choices };
  }

  return { root: choice(), names, groups };
}

/** @param {Part} part @param {(part: Part) => boolean} test @returns {boolean} */
export const has = (part, test) => test(part) || ("parts" in part && part.parts.some((inner) => has(inner, test)));

/** Returns whether a round of a repetition may skip a group, or refer to it before it has matched. @param {Tree} tree */
export function keepsOldCaptures({ root }) {
  const isRisky = (/** @type {Part} */ part) =>
    part.kind === "reference" || (part.kind === "choice" && has(part, ({ kind }) => kind === "group"));
  return has(root, (part) => part.kind === "repeat" && part.max > 1 && part.groups.length > 0 && has(part, isRisky));
}
