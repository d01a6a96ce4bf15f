// Matches the patterns whose captures the engine gets wrong, by backtracking. The engine still matches single characters.
// Open choices are kept in a list, because the stack has room for only a thousand calls.

import { has } from "./regexp-syntax.js";

/** @typedef {([number, number] | undefined)[]} Spans Of the groups, by their numbers. */
/**
 * What remains to be matched. `from` is where a group or a round of a repetition has begun, if this is its end.
 * @typedef {{ part: import("./regexp-syntax.js").Part, next?: Rest, from?: number, rounds?: number }} Rest
 */

export class Matcher {
  #tree;
  #flags;
  #isUnicode;
  /** Finds where a match starts, unless that depends on captures. */
  #finder;
  /** @type {Map<string, RegExp>} */
  #leaves = new Map();

  /** @param {import("./regexp-syntax.js").Tree} tree @param {string} source @param {string} flags */
  constructor(tree, source, flags) {
    this.#tree = tree;
    this.#flags = `${flags.replace(/[dgy]/g, "")}y`;
    this.#isUnicode = flags.includes("u");
    this.#finder = has(tree.root, ({ kind }) => kind === "reference") ? undefined : new RegExp(source, flags);
  }

  /** Like `exec` of the pattern, whose flags and `lastIndex` it uses. @param {string} text @param {RegExp} pattern */
  exec(text, pattern) {
    let start = pattern.global || pattern.sticky ? Math.max(0, Math.trunc(pattern.lastIndex) || 0) : 0;
    if (this.#finder) {
      this.#finder.lastIndex = start;
      start = this.#finder.exec(text)?.index ?? Infinity;
    }
    for (; start <= text.length; start += this.#widthAt(text, start)) {
      const [end, spans] = this.#match(this.#tree.root, text, start, [], false) ?? [];
      pattern.lastIndex = end ?? 0;
      if (end !== undefined && spans) return this.#result(text, [[start, end], ...spans.slice(1)], pattern.hasIndices);
      if (pattern.sticky) break;
    }
    pattern.lastIndex = 0;
    return null;
  }

  /** @param {string} text @param {Spans} found @param {boolean} hasIndices */
  #result(text, found, hasIndices) {
    const { names, groups } = this.#tree;
    const spans = Array.from({ length: groups + 1 }, (_, number) => found[number]);
    const texts = spans.map((span) => span && text.slice(...span));
    const named = (/** @type {unknown[]} */ list) =>
      names.size > 0
        ? Object.setPrototypeOf(Object.fromEntries([...names].map(([name, at]) => [name, list[at]])), null)
        : undefined;
    const indices = hasIndices && { indices: Object.assign(spans, { groups: named(spans) }) };
    return Object.assign(texts, { index: spans[0]?.[0], input: text, groups: named(texts) }, indices);
  }

  /** @param {string} text @param {number} at */
  #widthAt(text, at) {
    return this.#isUnicode && (text.codePointAt(at) ?? 0) > 0xffff ? 2 : 1;
  }

  /**
   * Returns the position after a character or an assertion, or -1.
   * @param {string} source @param {boolean} isEmpty @param {string} text @param {number} at @param {boolean} isBackward
   */
  #afterLeaf(source, isEmpty, text, at, isBackward) {
    const start = isBackward && !isEmpty ? at - this.#widthAt(text, at - 2) : at;
    let leaf = this.#leaves.get(source);
    if (!leaf) this.#leaves.set(source, (leaf = new RegExp(source, this.#flags)));
    leaf.lastIndex = start;
    if (start < 0 || !leaf.test(text)) return -1;
    return isBackward ? start : leaf.lastIndex;
  }

  /**
   * Returns the position after a repetition of a group's text, or -1.
   * @param {Spans[number]} span @param {string} text @param {number} at @param {boolean} isBackward
   */
  #afterReference(span, text, at, isBackward) {
    const wanted = span ? text.slice(...span) : "";
    const start = isBackward ? at - wanted.length : at;
    const pattern = new RegExp(wanted.replace(/[$()*+./?[\\\]^{|}]/g, "\\$&"), this.#flags);
    pattern.lastIndex = start;
    if (start < 0 || this.#widthAt(text, start - 1) === 2 || !pattern.test(text)) return -1;
    return isBackward ? start : pattern.lastIndex;
  }

  /**
   * @param {import("./regexp-syntax.js").Part} root @param {string} text @param {number} start @param {Spans} before
   * @param {boolean} isBackward @returns {[end: number, spans: Spans] | undefined}
   */
  #match(root, text, start, before, isBackward) {
    /** @type {[number, Spans, Rest | undefined][]} */
    const open = [[start, before, { part: root }]];
    for (let choice; (choice = open.pop());) {
      let [at, spans, rest] = choice;
      while (at >= 0) {
        if (!rest) return [at, spans];
        const { part, next, from, rounds = 0 } = rest;
        rest = next;
        if (part.kind === "leaf") {
          at = this.#afterLeaf(part.source, part.isEmpty, text, at, isBackward);
        } else if (part.kind === "reference") {
          const number = typeof part.group === "string" ? (this.#tree.names.get(part.group) ?? 0) : part.group;
          at = this.#afterReference(spans[number], text, at, isBackward);
        } else if (part.kind === "look") {
          const found = this.#match(part.parts[0], text, at, spans, part.isBehind);
          if (Boolean(found) === part.isNegative) break;
          spans = found?.[1] ?? spans;
        } else if (part.kind === "group" && from === undefined) {
          rest = { part: part.parts[0], next: { part, next, from: at } };
        } else if (part.kind === "group") {
          spans = spans.slice();
          spans[part.number] = isBackward ? [at, Number(from)] : [Number(from), at];
        } else if (part.kind === "repeat") {
          // A round beyond the minimum must not be empty.
          if (from === at && rounds > part.min) break;
          if (rounds === part.max) continue;
          const cleared = part.groups.length > 0 ? spans.slice() : spans;
          for (const number of part.groups) cleared[number] = undefined;
          const again = { part: part.parts[0], next: { part, next, from: at, rounds: rounds + 1 } };
          if (rounds >= part.min && part.isLazy) {
            open.push([at, cleared, again]);
            continue;
          }
          if (rounds >= part.min) open.push([at, spans, next]);
          [spans, rest] = [cleared, again];
        } else if (part.kind === "choice") {
          for (let last = part.parts.length - 1; last >= 0; last--) open.push([at, spans, { part: part.parts[last], next }]);
          break;
        } else {
          for (const inner of isBackward ? part.parts : part.parts.slice().reverse()) rest = { part: inner, next: rest };
        }
      }
    }
    return undefined;
  }
}
