// Turns positions in the bundled script into positions in the application's source files.

import { framesOf } from "../failures.js";

/** The position of evaluated code in QuickJS's stack traces. */
const PLACE = /\(<(?:eval|evalScript|input)>:(\d+)(?::(\d+))?\)/;
/** The calls into which esbuild turns an import. */
const BUNDLED_IMPORT = /\b(?:__require|require_\w+|init_\w+)\(/;
const DIGITS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/** @typedef {{ column: number, source: number, row: number, place: number }} Segment All from 0. */

/**
 * Decodes the numbers of a segment: base 64 digits of five bits, the lowest first. The lowest bit is the sign.
 * @param {string} part
 */
function numbers(part) {
  const found = [];
  for (let at = 0, value = 0, shift = 0; at < part.length; at++) {
    const bits = DIGITS.indexOf(part[at]);
    value += (bits & 31) << shift;
    shift += 5;
    if (bits & 32) continue;
    found.push(value & 1 ? -(value >> 1) : value >> 1);
    value = shift = 0;
  }
  return found;
}

const folderOf = (/** @type {string} */ path) => path.slice(0, path.lastIndexOf("/") + 1);

/**
 * Returns the position of a variable that is not defined. The engine gives that of the last call before it.
 * @param {string} name @param {string} frame @param {string} script
 */
function nextUse(name, frame, script) {
  const first = Number(PLACE.exec(frame)?.[1]) - 1;
  const uses = (/** @type {string} */ line) => line.split(/[^\w$]+/).includes(name) && !line.includes(`typeof ${name}`);
  const lines = script.split("\n");
  const row = lines.findIndex((line, at) => at >= first && uses(line));
  return row < 0 ? frame : `(<input>:${row + 1}:${lines[row].indexOf(name) + 1})`;
}

export class SourceMap {
  #text;
  /** @type {{ sources: string[], lines: string[], starts: Segment[], sdk?: string } | undefined} */
  #parsed;

  /** @param {string} [text] It is parsed only if something fails. */
  constructor(text) {
    this.#text = text;
  }

  get #map() {
    if (this.#parsed) return this.#parsed;
    /** @type {{ sources: string[], mappings: string }} */
    const { sources, mappings } = JSON.parse(this.#text ?? '{"sources":[],"mappings":""}');
    const has = (/** @type {string} */ folder) =>
      ["contexts.js", "streams.js", "args.js"].every((file) => sources.includes(folder + file));
    const starts = [{ column: 0, source: 0, row: 0, place: 0 }];
    return (this.#parsed = { sources, lines: mappings.split(";"), starts, sdk: sources.map(folderOf).find(has) });
  }

  /** Returns the segments of a line. Each line continues the numbers of the one before. @param {number} line From 0. */
  #segments(line) {
    const { lines, starts } = this.#map;
    for (let at = Math.min(line, starts.length - 1); ; at++) {
      let last = { ...starts[at], column: 0 };
      const segments = (lines[at] ?? "")
        .split(",")
        .filter(Boolean)
        .map((part) => {
          const [columns, sources = 0, rows = 0, places = 0] = numbers(part);
          return (last = {
            column: last.column + columns,
            source: last.source + sources,
            row: last.row + rows,
            place: last.place + places,
          });
        });
      if (at === line) return segments;
      starts[at + 1] = last;
    }
  }

  /** Returns a position such as `src/app.ts:12:5`, unless it is in the SDK or a package. @param {Segment | undefined} segment */
  #own(segment) {
    const source = segment && this.#map.sources[segment.source];
    if (!source || folderOf(source) === this.#map.sdk || /(^|\/)node_modules\//.test(source)) return undefined;
    return `${source.replace(/^(\.\.?\/)+/, "")}:${segment.row + 1}:${segment.place + 1}`;
  }

  /** Returns the position of a token of the application's own code. @param {number} line @param {number} column Both from 0. */
  ownTokenAt(line, column) {
    return this.#own(this.#segments(line).find((segment) => segment.column === column));
  }

  /** Returns the innermost npm package in which an error has happened. @param {Error} error @param {string} script */
  packageOf(error, script) {
    const frames = framesOf(error);
    if (error instanceof ReferenceError) frames[0] = nextUse(error.message.split(" ")[0], frames[0], script);
    const sources = frames.map((frame) => this.#map.sources[this.#segmentAt(frame)?.source ?? -1] ?? "");
    return sources.map((source) => /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(source)?.[1]).find(Boolean);
  }

  /**
   * Returns whether an error has passed through the application's own code, other than its imports. Without a map, any may have.
   * @param {Error} error @param {string} script
   */
  hasOwnFrame(error, script) {
    if (!this.#text) return true;

    const lines = script.split("\n");
    const isOwnCode = (/** @type {string} */ frame) =>
      this.#own(this.#segmentAt(frame)) && !BUNDLED_IMPORT.test(lines[Number(PLACE.exec(frame)?.[1]) - 1]);
    return framesOf(error).some(isOwnCode);
  }

  /** @param {string} frame */
  #segmentAt(frame) {
    const [found, row, column = 1] = PLACE.exec(frame) ?? [];
    const segments = found ? this.#segments(Number(row) - 1) : [];
    return segments.filter((segment) => segment.column < Number(column)).at(-1) ?? segments.at(0);
  }

  /** Keeps only the application's own stack frames in the text of an error. @param {string} text */
  translate(text) {
    const translated = (/** @type {string} */ line) => {
      if (!/^\s+at /.test(line)) return [line];
      const [found, row, column = 1] = PLACE.exec(line) ?? [];
      if (!found) return [];
      if (!this.#text) return [line.replace(found, `(app.js:${row}:${column})`)];
      const place = this.#own(this.#segmentAt(line));
      return place ? [line.replace(found, () => `(${place})`)] : [];
    };
    return text.trimEnd().split("\n").flatMap(translated).join("\n");
  }
}
