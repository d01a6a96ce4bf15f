// A run that a test moves on step by step.

import { thaw } from "./tags.js";
import { encoded, lineOf } from "./testing-lines.js";
import { timeMs } from "./windows.js";

/** Turns the tags of the keys and states in a result into values. @param {any} result */
function withValues({ sinks, state, timers }) {
  return { sinks, state: thaw(state), timers: thaw(timers) };
}

export class Steps {
  #session;
  /** Steps take turns, also if a test does not await each. @type {Promise<unknown>} */
  #last = Promise.resolve();

  /** @param {import("./testing-harness.js").Session} session */
  constructor(session) {
    this.#session = session;
  }

  /** @param {unknown} step */
  #take(step) {
    const line = lineOf(step);
    const result = this.#last.then(() => this.#session.serve(line)).then(withValues);
    this.#last = result.catch(() => {});
    return result;
  }

  /** @param {string} source @param {any} input @param {number | Date} [timestamp] */
  push(source, input, timestamp) {
    return this.#take({ push: { source, input: encoded(input), timestamp: timestamp === undefined ? null : timeMs(timestamp) } });
  }

  /** @param {number | Date} time */
  watermark(time) {
    return this.#take({ watermark: timeMs(time) });
  }

  /** @param {number | Date} time */
  clock(time) {
    return this.#take({ clock: timeMs(time) });
  }

  end() {
    return this.#take("end").finally(() => this.close());
  }

  async close() {
    await this.#last;
    await this.#session.close();
  }
}
