// `node:timers` and `node:timers/promises`.

import { clearImmediate, clearTimeout, setImmediate, setInterval, setTimeout } from "../loop.js";
import { abortError } from "./errors.js";

/** @typedef {{ signal?: AbortSignal }} Options */

export const timers = { setTimeout, clearTimeout, setInterval, clearInterval: clearTimeout, setImmediate, clearImmediate };

/**
 * @template Timer
 * @param {(fire: () => void) => Timer} set @param {(timer: Timer) => void} clear @param {unknown} value @param {Options} [options]
 */
function promised(set, clear, value, { signal } = {}) {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) throw abortError(signal);

    function abort() {
      clear(timer);
      reject(abortError(/** @type {AbortSignal} */ (signal)));
    }
    const timer = set(() => {
      signal?.removeEventListener("abort", abort);
      resolve(value);
    });
    signal?.addEventListener("abort", abort, { once: true });
  });
}

export const promises = {
  /** @param {number} [delayMs] @param {unknown} [value] @param {Options} [options] */
  setTimeout: (delayMs, value, options) =>
    promised((fire) => timers.setTimeout(fire, delayMs), timers.clearTimeout, value, options),

  /** @param {unknown} [value] @param {Options} [options] */
  setImmediate: (value, options) => promised(timers.setImmediate, timers.clearImmediate, value, options),

  /**
   * Ticks that pass while the reader is busy are delivered afterwards.
   * @param {number} [delayMs] @param {unknown} [value] @param {Options} [options]
   */
  async *setInterval(delayMs, value, options) {
    let tickCount = 0;
    let wake = () => {};
    const interval = timers.setInterval(() => {
      tickCount++;
      wake();
    }, delayMs);

    try {
      for (; ; tickCount--) {
        if (tickCount === 0)
          await promised(
            (fire) => (wake = fire),
            () => {},
            undefined,
            options,
          );
        yield value;
      }
    } finally {
      timers.clearInterval(interval);
    }
  },

  scheduler: {
    wait: (/** @type {number} */ delayMs, /** @type {Options} */ options) => promises.setTimeout(delayMs, undefined, options),
    yield: () => promises.setImmediate(),
  },
};

Object.assign(timers, { promises });
