// `AbortController` and `AbortSignal`.
//
// Programs make a signal for each request, and never release it. So a signal of `timeout` or `any` has a timer, and is known to
// its sources, only while somebody listens. Otherwise it finds out whether it is aborted when it is asked.

import { Event, EventTarget, listenersOf } from "./event-target.js";
import { clearTimeout, clockMs, setTimeout } from "./loop.js";

/** @type {(signal: AbortSignal, reason?: unknown) => AbortSignal} */
let abort;

/**
 * Calls `follower` when a signal is aborted, but sets no timer for its timeout. Returns a function that ends this.
 * @type {(signal: AbortSignal, follower: (reason: unknown) => void) => () => void}
 */
export let follow;

/** Returns the milliseconds until a signal's timeout, or Infinity. @type {(signal: AbortSignal) => number} */
export let timeLeftMs;

/** Ends a signal's timeout now. @type {(signal: AbortSignal) => void} */
export let expire;

export class AbortSignal extends EventTarget {
  /** @type {unknown} */
  #reason;
  /** When it was aborted, or when it will time out. */
  #endMs = Infinity;
  /** The signals that abort it. None of them comes from `any`. @type {AbortSignal[]} */
  #sources = [this];
  /** @type {Set<(reason: unknown) => void>} */
  #followers = new Set();
  /** @type {(() => void) | undefined} */
  #stopWatching;
  /** @type {Function | null} */
  #handler = null;

  static {
    abort = (signal, reason = new DOMException("This operation was aborted", "AbortError")) => {
      if (signal.#reason !== undefined) return signal;
      signal.#reason = reason;
      signal.#endMs = Math.min(signal.#endMs, clockMs());
      signal.#unwatch();

      signal.dispatchEvent(new Event("abort"));
      for (const follower of signal.#followers) follower(reason);
      return signal;
    };

    follow = (signal, follower) => {
      for (const source of signal.#sources) source.#followers.add(follower);
      return () => signal.#sources.forEach((source) => source.#followers.delete(follower));
    };

    timeLeftMs = (signal) => {
      const first = signal.#firstSource();
      return first ? Math.ceil(first.#endMs - clockMs()) : Infinity;
    };

    expire = (signal) => {
      const first = signal.#firstSource();
      if (!first) return;
      abort(first, new DOMException("The operation was aborted due to timeout", "TimeoutError"));
      abort(signal, first.#reason);
    };
  }

  /** Returns the source that has ended first, or will. */
  #firstSource() {
    let [first] = this.#sources;
    for (const source of this.#sources) {
      if (source.#endMs < first.#endMs) first = source;
    }
    return first && first.#endMs < Infinity ? first : undefined;
  }

  #watch() {
    if (this.#stopWatching || this.#reason !== undefined) return;

    const leftMs = timeLeftMs(this);
    const timer = leftMs < Infinity ? setTimeout(() => expire(this), leftMs) : undefined;
    const unfollow = follow(this, (reason) => abort(this, reason));
    this.#stopWatching = () => {
      clearTimeout(timer);
      unfollow();
    };
  }

  #unwatch() {
    this.#stopWatching?.();
    this.#stopWatching = undefined;
  }

  #update() {
    if (this.#reason === undefined && timeLeftMs(this) <= 0) expire(this);
  }

  get reason() {
    this.#update();
    return this.#reason;
  }

  get aborted() {
    return this.reason !== undefined;
  }

  throwIfAborted() {
    if (this.aborted) throw this.reason;
  }

  get onabort() {
    return this.#handler;
  }

  set onabort(handler) {
    this.removeEventListener("abort", this.#handler);
    this.#handler = typeof handler === "function" ? handler : null;
    this.addEventListener("abort", this.#handler);
  }

  /** @param {string} type @param {unknown} callback @param {unknown} [options] */
  addEventListener(type, callback, options) {
    // A listener that comes after a source was aborted must not be called.
    if (this.#sources.some((source) => source.#reason !== undefined)) this.#update();

    super.addEventListener(type, callback, options);
    if (listenersOf(this, "abort").length > 0) this.#watch();
  }

  /** @param {string} type @param {unknown} callback @param {unknown} [options] */
  removeEventListener(type, callback, options) {
    super.removeEventListener(type, callback, options);
    if (listenersOf(this, "abort").length === 0) this.#unwatch();
  }

  get [Symbol.toStringTag]() {
    return "AbortSignal";
  }

  /** @param {unknown} [reason] */
  static abort(reason) {
    return abort(new AbortSignal(), reason);
  }

  /** @param {number} ms */
  static timeout(ms) {
    const signal = new AbortSignal();
    // As in Node.js, it is never aborted at once.
    signal.#endMs = clockMs() + Math.max(ms, 1);
    return signal;
  }

  /** @param {Iterable<AbortSignal>} signals */
  static any(signals) {
    const all = [...signals];
    const aborted = all.find((signal) => signal.aborted);
    if (aborted) return AbortSignal.abort(aborted.reason);

    const signal = new AbortSignal();
    signal.#sources = all.flatMap((other) => other.#sources);
    return signal;
  }
}

export class AbortController {
  signal = new AbortSignal();

  /** @param {unknown} [reason] */
  abort(reason) {
    abort(this.signal, reason);
  }
}
