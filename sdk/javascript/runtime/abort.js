// `AbortController` and `AbortSignal`, as far as timeouts of requests and packages that retry need them.

import { setTimeout } from "./loop.js";

/**
 * The delays of the signals that `AbortSignal.timeout` has made. A request blocks, so the host has to time it.
 * @type {WeakMap<object, number>}
 */
export const timeoutsMs = new WeakMap();

/** @type {(signal: AbortSignal, reason?: unknown) => AbortSignal} */
let abort;

export class AbortSignal {
  /** @type {unknown} */
  #reason;
  /** @type {Set<Function>} */
  #listeners = new Set();
  /** @type {(() => void) | undefined} */
  #startTimer;
  #dueMs = Infinity;

  static {
    abort = (signal, reason = new DOMException("This operation was aborted", "AbortError")) => {
      if (signal.#reason !== undefined) return signal;
      signal.#reason = reason;
      for (const listener of signal.#listeners) listener({ type: "abort", target: signal });
      return signal;
    };
  }

  get reason() {
    if (this.#reason === undefined && performance.now() >= this.#dueMs) abort(this, timedOut());
    return this.#reason;
  }

  get aborted() {
    return this.reason !== undefined;
  }

  throwIfAborted() {
    if (this.aborted) throw this.reason;
  }

  /** @param {Function} listener */
  set onabort(listener) {
    this.addEventListener("abort", listener);
  }

  /** @param {string} type @param {Function} listener */
  addEventListener(type, listener) {
    if (type === "abort") this.#listeners.add(listener);
    this.#startTimer?.();
    this.#startTimer = undefined;
  }

  /** @param {string} type @param {Function} listener */
  removeEventListener(type, listener) {
    if (type === "abort") this.#listeners.delete(listener);
  }

  /** @param {unknown} [reason] */
  static abort(reason) {
    return abort(new AbortSignal(), reason);
  }

  /** @param {number} ms */
  static timeout(ms) {
    const signal = new AbortSignal();
    timeoutsMs.set(signal, ms);
    signal.#dueMs = performance.now() + ms;
    // Only a listener needs a timer. One for each request would pile up.
    signal.#startTimer = () => setTimeout(() => abort(signal, timedOut()), signal.#dueMs - performance.now());
    return signal;
  }
}

export const timedOut = () => new DOMException("The operation was aborted due to timeout", "TimeoutError");

export class AbortController {
  signal = new AbortSignal();

  /** @param {unknown} [reason] */
  abort(reason) {
    abort(this.signal, reason);
  }
}
