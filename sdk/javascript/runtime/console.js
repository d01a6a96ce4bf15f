// `console`, which writes to the task's log. Values look as in Node.js, but always on one line.

import { ask } from "./services.js";

const DEPTH_MAX = 2;
/** Maximum number of items that are shown of one collection. */
const ITEMS_MAX = 100;

const CUSTOM = Symbol.for("nodejs.util.inspect.custom");

/** @param {string} text */
const quoted = (text) =>
  text.includes("'") ? JSON.stringify(text) : `'${JSON.stringify(text).slice(1, -1).replaceAll('\\"', '"')}'`;

/** @param {any} value @param {number} depth @returns {string} */
function inspected(value, depth = 0) {
  if (typeof value === "string") return quoted(value);
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value === "function") return value.name ? `[Function: ${value.name}]` : "[Function (anonymous)]";
  if (typeof value !== "object" || value === null) return Object.is(value, -0) ? "-0" : String(value);
  if (value instanceof Date) return value.toJSON() ?? "Invalid Date";
  if (value instanceof Error || value instanceof RegExp) return String(value);
  const name = Object.getPrototypeOf(value)?.constructor?.name ?? "[Object: null prototype]";
  if (depth > DEPTH_MAX) return `[${name}]`;
  const inner = (/** @type {unknown} */ item) => inspected(item, depth + 1);
  /** @type {(open: string, items: any[], show: (item: any) => string, close: string) => string} */
  const listed = (open, items, show, close) => {
    const more = items.length > ITEMS_MAX ? [`... ${items.length - ITEMS_MAX} more items`] : [];
    return items.length === 0 ? open + close : `${open} ${[...items.slice(0, ITEMS_MAX).map(show), ...more].join(", ")} ${close}`;
  };
  if (Array.isArray(value)) return listed("[", value, inner, "]");
  if (value instanceof Set) return listed(`${name}(${value.size}) {`, [...value], inner, "}");
  if (value instanceof Map) return listed(`${name}(${value.size}) {`, [...value], (pair) => pair.map(inner).join(" => "), "}");
  if (value instanceof Uint8Array && name === "Buffer" && "inspect" in value) return /** @type {any} */ (value).inspect();
  if (value.BYTES_PER_ELEMENT) return listed(`${name}(${value.length}) [`, Array.from(value), inner, "]");
  if (name === "URL" && value.href) return `URL { href: ${quoted(value.href)} }`;
  if (value[CUSTOM] && (name === "Headers" || name === "URLSearchParams")) return value[CUSTOM](depth, {}, inner);
  const field = (/** @type {string} */ key) => `${/^[a-z_]\w*$/i.test(key) ? key : quoted(key)}: ${inner(value[key])}`;
  return listed(name === "Object" ? "{" : `${name} {`, Object.keys(value), field, "}");
}

const shown = (/** @type {unknown} */ value) => (typeof value === "string" ? value : inspected(value));

/** @type {Record<string, (value: any) => string>} */
const PLACEHOLDERS = {
  s: shown,
  d: (value) => inspected(typeof value === "bigint" ? value : Number(value)),
  i: (value) => inspected(typeof value === "bigint" ? value : Number.parseInt(value)),
  f: (value) => inspected(Number.parseFloat(value)),
  j: (value) => JSON.stringify(value),
  o: inspected,
  O: inspected,
  c: () => "",
};

/** @param {unknown[]} values */
function formatted(values) {
  if (typeof values[0] !== "string" || values.length === 1) return values.map(shown).join(" ");
  const rest = values.slice(1);
  const first = values[0].replace(/%([sdifjoOc%])/g, (whole, letter) => {
    if (letter === "%") return letter;
    return rest.length > 0 ? PLACEHOLDERS[letter](rest.shift()) : whole;
  });
  return [first, ...rest.map(shown)].join(" ");
}

/** Maximum number of labels of `count`, and of `time`. Beyond it, the oldest is forgotten. */
const LABELS_MAX = 1_000;
/** @type {Map<string, number>[]} */
const [counts, starts] = [new Map(), new Map()];

/** @param {Map<string, number>} labels @param {string} label @param {number} number */
function remember(labels, label, number) {
  if (labels.set(label, number).size > LABELS_MAX) labels.delete([...labels.keys()][0]);
  return number;
}

/** @typedef {{ write(text: string): unknown }} Output */

/** @param {Output} output @returns {(...values: unknown[]) => void} */
const printing =
  (output) =>
  (...values) =>
    void output.write(`${formatted(values)}\n`);

/** @param {Output} stdout @param {Output} stderr */
function methodsFor(stdout, stderr) {
  const [log, error] = [printing(stdout), printing(stderr)];
  const timeLog = (label = "default") => log(`${label}: ${(performance.now() - (starts.get(label) ?? NaN)).toFixed(3)}ms`);

  return {
    log,
    info: log,
    debug: log,
    table: log,
    group: log,
    groupEnd() {},
    dir: (/** @type {unknown} */ value) => log(inspected(value)),
    warn: error,
    error,
    trace: (/** @type {unknown[]} */ ...values) => error(`Trace: ${formatted(values)}`),
    assert(/** @type {unknown} */ holds, /** @type {unknown[]} */ ...values) {
      if (!holds) error(values.length > 0 ? `Assertion failed: ${formatted(values)}` : "Assertion failed");
    },
    count: (label = "default") => log(`${label}: ${remember(counts, label, (counts.get(label) ?? 0) + 1)}`),
    countReset: (label = "default") => void counts.delete(label),
    time: (label = "default") => void remember(starts, label, performance.now()),
    timeLog,
    timeEnd: timeLog,
  };
}

class Console {
  /** @param {any} given A stream, or `{ stdout, stderr }`. @param {Output} [errors] */
  constructor(given, errors) {
    const { stdout, stderr } = typeof given?.write === "function" ? { stdout: given, stderr: errors } : (given ?? {});
    if (typeof stdout?.write !== "function") throw new TypeError("Console expects a writable stream instance for stdout");
    Object.assign(this, methodsFor(stdout, stderr ?? stdout));
  }
}

/** @param {boolean} isError @returns {Output} */
const taskLog = (isError) => ({ write: (text) => ask("print", [text, isError]) });

export const console = { ...methodsFor(taskLog(false), taskLog(true)), Console };

/** Writes a line that the response to a deployment shows. @param {string} message */
export const warn = (message) => void taskLog(true).write(`millrace warning: ${message}\n`);
