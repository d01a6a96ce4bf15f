// Times, and the windows that group the records of a key.

import { shown } from "./failures.js";
import { rememberOptions } from "./options.js";

const UNITS = { ms: 1, s: 1_000, min: 60_000, h: 3_600_000, d: 86_400_000 };

/**
 * Converts a span of time, which may be negative, to whole milliseconds.
 * @param {import("./index.js").Duration} span @param {(ms: number) => number} whole
 * @returns {number}
 */
export function distance(span, whole = Math.round) {
  // 4.35 s are a little less than 4,350 ms in floats.
  const rounded = (/** @type {number} */ ms) => (Math.abs(ms - Math.round(ms)) < 1e-6 ? Math.round(ms) : whole(ms));
  if (typeof span === "number" && Number.isFinite(span)) return rounded(span);
  const [, number, unit] = /^\s*(-?\d+(?:\.\d+)?)\s*(ms|s|min|h|d)\s*$/.exec(String(span)) ?? [];
  if (!unit) {
    throw new TypeError(`${JSON.stringify(span)} is not a duration: write milliseconds, or "10 s" (ms, s, min, h, d)`);
  }
  return rounded(Number(number) * UNITS[/** @type {keyof typeof UNITS} */ (unit)]);
}

/**
 * Like `distance`, for spans that must not be negative.
 * @param {import("./index.js").Duration} span
 * @returns {number}
 */
export function milliseconds(span) {
  const found = distance(span);
  if (found < 0) throw new TypeError(`${JSON.stringify(span)} is negative: use a duration of 0 or more`);
  return found;
}

/** Converts a time to whole milliseconds since 1970. @param {unknown} time */
export function timeMs(time) {
  const found = typeof time === "number" || typeof time === "bigint" || time instanceof Date ? Math.floor(Number(time)) : NaN;
  if (Math.abs(found) < 2 ** 63) return found;
  throw new TypeError(`a time has to be milliseconds since 1970 or a Date, but is ${shown(time)}`);
}

/** @param {unknown} clock */
export function isProcessingTime(clock) {
  if (clock === "event" || clock === "processing") return clock === "processing";
  throw new TypeError(`there is no clock ${shown(clock)}: use "event" or "processing"`);
}

/** @typedef {import("./index.js").Duration} Duration */

const of = (/** @type {import("./index.js").WindowOptions} */ { offset = 0, clock = "event" } = {}) => ({
  offsetMs: distance(offset),
  processingTime: isProcessingTime(clock),
});

/** @param {number} records */
function counted(records) {
  if (Number.isInteger(records) && records >= 1 && records < 2 ** 32) return records;
  throw new TypeError(`a count of records has to be a positive integer, but is ${shown(records)}`);
}

/** From this number of windows for each record, a fold should have a `merge`. */
const SLOW_OVERLAPS_MIN = 10;

/**
 * Warns if some windows make a fold without `merge` slow. The response to a deployment shows such lines.
 * @param {{ sliding?: { sizeMs: number, slideMs: number } }} plan @param {string | undefined} operator
 */
export function warnOfOverlaps({ sliding }, operator) {
  const overlaps = sliding?.slideMs ? Math.floor(sliding.sizeMs / sliding.slideMs) : 0;
  if (overlaps < SLOW_OVERLAPS_MIN) return;

  const fold = operator === undefined ? "a fold" : `the fold '${operator}'`;
  console.warn(
    `millrace warning: ${fold} adds each record to ${overlaps} sliding windows, which is slow. ` +
      "Pass `merge`, a function that joins two states, so that each record is folded once",
  );
}

export const triggers = {
  count: (/** @type {number} */ records, { purge = false } = {}) => ({
    fires: { count: counted(records) },
    purges: Boolean(purge),
  }),
  custom: (/** @type {unknown} */ methods, { purge = false } = {}) => ({ fires: { own: methods }, purges: Boolean(purge) }),
  every: (/** @type {Duration} */ span, { clock = "event", purge = false } = {}) => ({
    fires: { [isProcessingTime(clock) ? "processingTime" : "eventTime"]: milliseconds(span) },
    purges: Boolean(purge),
  }),
};

export const windows = {
  endOfInput: () => ({ endOfInput: {} }),
  /** @param {number} size @param {number} [slide] */
  count: (size, slide) =>
    slide === undefined
      ? { endOfInput: {}, trigger: triggers.count(size, { purge: true }) }
      : { count: { size: counted(size), slide: counted(slide) } },
  tumbling: (/** @type {Duration} */ size, /** @type {any} */ options) => ({
    tumbling: { sizeMs: milliseconds(size), ...of(options) },
  }),
  sliding: (/** @type {Duration} */ size, /** @type {Duration} */ slide, /** @type {any} */ options) => ({
    sliding: { sizeMs: milliseconds(size), slideMs: milliseconds(slide), ...of(options) },
  }),
  session: (/** @type {Duration | Function} */ gap, { clock = "event" } = {}) => ({
    session: {
      ...(typeof gap === "function" ? { gapMs: 0, gap } : { gapMs: milliseconds(gap) }),
      processingTime: isProcessingTime(clock),
    },
  }),
};

rememberOptions(triggers, { count: 1, custom: 1, every: 1 });
rememberOptions(windows, { tumbling: 1, sliding: 2, session: 1 });
