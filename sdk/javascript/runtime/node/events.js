// `node:events`: the package `events`, and what Node.js has added since.

import { listenersOf } from "../event-target.js";
import { library } from "../libraries.js";
import { abortError, unsupported } from "./errors.js";

export const EventEmitter = library("events");

const errorMonitor = Symbol("events.errorMonitor");

const { init } = EventEmitter;
const { emit } = EventEmitter.prototype;

/** @param {{ captureRejections?: boolean }} [options] */
EventEmitter.init = function (options) {
  if (options?.captureRejections || EventEmitter.captureRejections)
    throw unsupported("EventEmitter's option captureRejections", "catch errors in the listener");
  init.call(this);
};

/** @param {string | symbol} name @param {unknown[]} given */
EventEmitter.prototype.emit = function (name, ...given) {
  if (name === "error") emit.call(this, errorMonitor, ...given);
  return emit.call(this, name, ...given);
};

/**
 * Listens to an EventEmitter or an EventTarget, to its errors, and to a signal. Returns a function that stops listening.
 * @param {any} source @param {[name: string | symbol, listener: (...given: any[]) => void][]} listeners
 * @param {AbortSignal | undefined} signal @param {(error: unknown) => void} fail
 */
function subscribe(source, listeners, signal, fail) {
  if (signal?.aborted) throw abortError(signal);

  const isEmitter = typeof source.on === "function";
  const [add, remove] = isEmitter ? ["on", "removeListener"] : ["addEventListener", "removeEventListener"];
  const all = isEmitter && listeners[0][0] !== "error" ? [...listeners, ["error", fail]] : listeners;
  const abort = () => fail(abortError(/** @type {AbortSignal} */ (signal)));

  for (const [name, listener] of all) source[add](name, listener);
  signal?.addEventListener("abort", abort);
  return () => {
    for (const [name, listener] of all) source[remove](name, listener);
    signal?.removeEventListener("abort", abort);
  };
}

/** @param {unknown} source @param {string | symbol} name @param {{ signal?: AbortSignal }} [options] */
function once(source, name, options) {
  return new Promise((resolve, reject) => {
    /** @param {(outcome: unknown) => void} settle @param {unknown} outcome */
    function finish(settle, outcome) {
      unsubscribe();
      settle(outcome);
    }
    const unsubscribe = subscribe(source, [[name, (...given) => finish(resolve, given)]], options?.signal, (error) =>
      finish(reject, error),
    );
  });
}

/** @typedef {{ isError: boolean, error?: unknown }} Ending */

/** @param {unknown} source @param {string | symbol} name @param {{ signal?: AbortSignal, close?: string[] }} [options] */
function on(source, name, { signal, close = [] } = {}) {
  /** @type {unknown[][]} */
  const events = [];
  /** @type {Ending | undefined} */
  let ending;
  let wake = () => {};

  /** @param {Ending} how */
  function end(how) {
    ending ??= how;
    unsubscribe();
    wake();
  }

  /** @param {unknown[]} given */
  function receive(...given) {
    events.push(given);
    wake();
  }

  /** @type {[string, () => void][]} */
  const closers = close.map((closing) => [closing, () => end({ isError: false })]);
  const unsubscribe = subscribe(source, [[name, receive], ...closers], signal, (error) => end({ isError: true, error }));

  async function* iterate() {
    try {
      for (;;) {
        if (events.length > 0) yield events.shift();
        else if (ending?.isError) throw ending.error;
        else if (ending) return;
        else await new Promise((resolve) => (wake = () => resolve(undefined)));
      }
    } finally {
      unsubscribe();
    }
  }
  return iterate();
}

Object.assign(EventEmitter, {
  errorMonitor,
  on,
  once,

  /** @param {any} emitter @param {string | symbol} name */
  getEventListeners: (emitter, name) =>
    emitter.listeners?.(name) ?? listenersOf(emitter, String(name)).map(({ callback }) => callback),

  getMaxListeners: (/** @type {any} */ emitter) => emitter.getMaxListeners?.() ?? EventEmitter.defaultMaxListeners,

  /** The limit only causes a warning, which an EventTarget never gives here. @param {number} count @param {any[]} emitters */
  setMaxListeners(count, ...emitters) {
    if (emitters.length === 0) EventEmitter.defaultMaxListeners = count;
    for (const emitter of emitters) emitter.setMaxListeners?.(count);
  },

  /** @param {AbortSignal} signal @param {() => void} listener */
  addAbortListener(signal, listener) {
    if (signal.aborted) queueMicrotask(listener);
    else signal.addEventListener("abort", listener, { once: true });
    return { [Symbol.dispose]: () => signal.removeEventListener("abort", listener) };
  },
});
