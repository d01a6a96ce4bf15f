// The windows that group the records of a key.

const UNITS = { ms: 1, s: 1_000, min: 60_000, h: 3_600_000, d: 86_400_000 };

/**
 * Converts a span of time, which may be negative, to milliseconds.
 * @param {import("./index.js").Duration} span
 * @returns {number}
 */
export function distance(span) {
  if (typeof span === "number" && Number.isFinite(span)) return Math.round(span);
  const [, number, unit] = /^\s*(-?\d+(?:\.\d+)?)\s*(ms|s|min|h|d)\s*$/.exec(String(span)) ?? [];
  if (!unit) {
    throw new TypeError(`${JSON.stringify(span)} is not a duration: write milliseconds, or "10 s" (ms, s, min, h, d)`);
  }
  return Math.round(Number(number) * UNITS[/** @type {keyof typeof UNITS} */ (unit)]);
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

const of = (/** @type {import("./index.js").WindowOptions} */ { offset = 0, clock = "event" } = {}) => ({
  offsetMs: distance(offset),
  processingTime: clock === "processing",
});

export const windows = {
  endOfInput: () => ({ endOfInput: {} }),
  tumbling: (/** @type {any} */ size, /** @type {any} */ options) => ({
    tumbling: { sizeMs: milliseconds(size), ...of(options) },
  }),
  sliding: (/** @type {any} */ size, /** @type {any} */ slide, /** @type {any} */ options) => ({
    sliding: { sizeMs: milliseconds(size), slideMs: milliseconds(slide), ...of(options) },
  }),
  session: (/** @type {any} */ gap, /** @type {any} */ { clock = "event" } = {}) => ({
    session: { gapMs: milliseconds(gap), processingTime: clock === "processing" },
  }),
};
