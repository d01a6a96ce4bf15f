// The JavaScript runtime. `millrace build` compiles it to one component that all JavaScript applications share. An
// application is a script among the component's files. The script defines `application` and may have a source map.

/** @typedef {{ build(context: string): string, call(number: number, input: string): string }} Functions */

/** Stack frames of the SDK and of packages, which errors leave out. */
const OURS = /(^|\/)(sdk\/javascript|node_modules)\//;
/** The position of evaluated code in QuickJS's stack traces. */
const PLACE = /\(<(?:eval|evalScript|input)>:(\d+)(?::(\d+))?\)/;
const THIS_FILE = "/runtime.js:";
/** The stack frame that QuickJS adds for a text that `JSON.parse` reads. */
const PARSED = /^\s*at <input>:/;
const DIGITS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/** @type {Functions | undefined} */
let functions;
/** @type {{ sources: string[], mappings: string } | undefined} */
let map;

/**
 * Decodes the numbers of a segment of a source map: base 64 digits of five bits, the lowest first. The lowest bit is
 * the sign.
 * @param {string} part
 */
function numbers(part) {
  const found = [];
  let [value, shift] = [0, 0];
  for (const digit of part) {
    const bits = DIGITS.indexOf(digit);
    value += (bits & 31) << shift;
    shift += 5;
    if (bits & 32) continue;
    found.push(value & 1 ? -(value >> 1) : value >> 1);
    [value, shift] = [0, 0];
  }
  return found;
}

/**
 * Maps a position in the script to its source position, such as `src/app.ts:12:5`.
 * @param {number} line @param {number} column Both from 1.
 */
function origin(line, column) {
  if (!map) return `app.js:${line}:${column}`;
  let [source, row, place, found] = [0, 0, 0, ""];
  for (const [at, parts] of map.mappings.split(";").slice(0, line).entries()) {
    let start = 0;
    for (const part of parts.split(",").filter(Boolean)) {
      const [by, sources = 0, rows = 0, places = 0] = numbers(part);
      start += by;
      [source, row, place] = [source + sources, row + rows, place + places];
      if (at === line - 1 && (start < column || !found)) found = `${map.sources[source]}:${row + 1}:${place + 1}`;
    }
  }
  return found.replace(/^(\.\.?\/)+/, "") || `app.js:${line}:${column}`;
}

/** Describes an error, with positions in the application's source files. @param {unknown} error */
function told(error) {
  const text = error instanceof Error ? `${error}\n${error.stack}` : String(error);
  const lines = text.trimEnd().split("\n").map((line) => {
    const [found, row, column] = PLACE.exec(line) ?? [];
    const place = row && origin(Number(row), Number(column ?? 1));
    if (PARSED.test(line) || line.includes(THIS_FILE)) return undefined;
    if (!found || !place) return line;
    return OURS.test(place) ? undefined : line.replace(found, `(${place})`);
  });
  return lines.filter((line) => line !== undefined).join("\n");
}

/** @param {Record<string, string>} files @returns {Functions} */
function load(files = {}) {
  const scripts = Object.keys(files).filter((name) => name.endsWith(".js"));
  if (scripts.length !== 1) {
    throw new Error(`the component has ${scripts.length} scripts among its files, but needs exactly one`);
  }
  const [script] = scripts;
  map = files[`${script}.map`] && JSON.parse(files[`${script}.map`]);
  // oxlint-disable-next-line no-eval -- the script is the application, and the sandbox is around it
  const found = (0, eval)(`${files[script]}\n;application.functions`);
  if (!found) throw new Error("the application exports no `functions`: export const functions = application(…)");
  return found;
}

/** The interface `functions` of sdk/core/wit. @type {Functions} */
const exported = {
  build(context) {
    try {
      functions = load(JSON.parse(context).files);
      return functions.build(context);
    } catch (error) {
      throw told(error);
    }
  },
  call(number, input) {
    try {
      return /** @type {Functions} */ (functions).call(number, input);
    } catch (error) {
      throw told(error);
    }
  },
};
export { exported as functions };
