// The event loop. It runs inside a call of the core: while a function's promise is awaited, and once before the call returns.
//
// Requests are sent one after another, where Node.js sends them together. So that timeouts do not expire in the queue, timers
// are held back by as long as the request in flight has been queued.

import engine from "millrace:engine";

import { ask } from "./services.js";

/** Maximum number of timers that are set. */
const TIMERS_MAX = 10_000;
/** Maximum number of requests that are not complete. */
const REQUESTS_MAX = 100_000;
/** As in Node.js, a longer delay counts as 1 ms. */
const DELAY_MS_MAX = 2 ** 31 - 1;
/** After this many rounds of immediates, a millisecond passes. Otherwise they could keep timers and responses away for ever. */
const IMMEDIATE_ROUNDS_MAX = 100;

/** @typedef {{ id: number, delayMs: number, repeats: boolean, due: number, run(): void }} Timer */

/**
 * @typedef {object} Request
 * @property {(timeoutMs: number) => number} advance Blocks until it has made progress or the time is over. Returns how long.
 */

/** Sorted by `due`. @type {Timer[]} */
let timers = [];
/** By their ids. @type {Map<number, () => void>} */
const immediates = new Map();
/** The first is in flight. @type {Map<Request, { request: Request, queuedAt: number, lagMs?: number }>} */
const requests = new Map();
/** The reasons of rejected promises without a handler, by their promises. @type {Map<object, unknown>} */
const unhandled = new Map();
let lastId = 0;
let immediateRounds = 0;

/** The loop's own time, in whole milliseconds. Computing does not make it pass, so timers have the same order in every run. */
let nowMs = 0;
/** Both times at the end of the last call, if it has left timers. @type {{ loopMs: number, clockMs: number } | undefined} */
let lastCall;
let isBehind = false;

const hostClockMs = performance.now.bind(performance);
/** How long the application has slept while it loaded, when the host's clock stands still. */
let unseenMs = 0;

/** The value of `performance.now()`. */
export const clockMs = () => hostClockMs() + unseenMs;

/** Differences of it add up without errors of rounding. */
export const wholeClockMs = () => Math.floor(clockMs());

engine.onRejection((promise, reason, isHandled) => {
  if (isHandled) unhandled.delete(promise);
  else unhandled.set(promise, reason);
});

/** Adds the time since the last call. It must come before a new timer, which would otherwise fire early. */
function catchUp() {
  if (lastCall) nowMs = Math.max(nowMs, lastCall.loopMs + wholeClockMs() - lastCall.clockMs);
  isBehind = false;
}

/** @param {Timer} timer */
function schedule(timer) {
  if (timers.length === TIMERS_MAX) {
    throw new RangeError(`more than ${TIMERS_MAX} timers are set: clear those that are not needed`);
  }
  if (isBehind) catchUp();

  timer.due = nowMs + timer.delayMs;
  let at = timers.length;
  while (at > 0 && timers[at - 1].due > timer.due) at--;
  timers.splice(at, 0, timer);
}

/** @param {number} id */
function unschedule(id) {
  timers = timers.filter((timer) => timer.id !== id);
}

/** What sets a callback returns. Nothing keeps a call from returning, so `unref` has no effect. */
class Handle {
  #id;
  #hasRef = true;

  /** @param {number} id */
  constructor(id) {
    this.#id = id;
  }

  ref() {
    this.#hasRef = true;
    return this;
  }

  unref() {
    this.#hasRef = false;
    return this;
  }

  hasRef() {
    return this.#hasRef;
  }

  /** Programs that were written for browsers or earlier runtimes take a handle for a number. */
  [Symbol.toPrimitive]() {
    return this.#id;
  }

  toJSON() {
    return this.#id;
  }
}

class Timeout extends Handle {
  /** Undefined once it is cleared. @type {Timer | undefined} */
  #timer;

  /** @param {Function} callback @param {any} delay @param {unknown[]} given @param {boolean} repeats */
  constructor(callback, delay, given, repeats) {
    if (typeof callback !== "function") throw new TypeError("a timer needs a function");
    super(++lastId);

    const delayMs = delay >= 1 && delay <= DELAY_MS_MAX ? Math.trunc(delay) : 1;
    this.#timer = { id: lastId, delayMs, repeats, due: 0, run: () => callback.apply(this, given) };
    schedule(this.#timer);
  }

  refresh() {
    unschedule(Number(this));
    if (this.#timer) schedule(this.#timer);
    return this;
  }

  close() {
    unschedule(Number(this));
    this.#timer = undefined;
    return this;
  }
}

/** @param {Function} callback @param {unknown} [delay] @param {unknown[]} given */
export const setTimeout = (callback, delay, ...given) => new Timeout(callback, delay, given, false);

/** @param {Function} callback @param {unknown} [delay] @param {unknown[]} given */
export const setInterval = (callback, delay, ...given) => new Timeout(callback, delay, given, true);

/** @param {unknown} handle Or its number. */
export function clearTimeout(handle) {
  if (handle instanceof Timeout) handle.close();
  else if (typeof handle === "number" || typeof handle === "string") unschedule(Number(handle));
}

/** @param {Function} callback @param {unknown[]} given */
export function setImmediate(callback, ...given) {
  if (typeof callback !== "function") throw new TypeError("setImmediate() needs a function");
  immediates.set(++lastId, () => callback(...given));
  return new Handle(lastId);
}

/** @param {unknown} handle */
export function clearImmediate(handle) {
  if (handle instanceof Handle) immediates.delete(Number(handle));
}

/** @param {Request} request */
export function enqueue(request) {
  if (requests.size === REQUESTS_MAX) {
    throw new RangeError(`more than ${REQUESTS_MAX} requests are waiting to be sent: await some before you make more`);
  }
  if (isBehind) catchUp();
  requests.set(request, { request, queuedAt: nowMs });
}

/** @param {Request} request */
export function dequeue(request) {
  requests.delete(request);
}

/** Runs all microtasks. Like Node.js, fails if a rejected promise then has no handler. */
function drain() {
  engine.runMicrotasks();
  if (unhandled.size === 0) return;
  const [reason] = unhandled.values();
  unhandled.clear();
  throw reason instanceof Error ? reason : new Error(`unhandled promise rejection: ${String(reason)}`);
}

/** @param {Timer} timer */
function fire(timer) {
  timers.splice(timers.indexOf(timer), 1);
  if (timer.repeats) schedule(timer);
  timer.run();
  drain();
}

/** Runs the immediates that are set, but not those that they set. */
function runImmediates() {
  const newestId = lastId;
  for (const [id, run] of immediates) {
    if (id > newestId) break;
    immediates.delete(id);
    run();
    drain();
  }
}

/** @param {number} ms */
function sleep(ms) {
  const before = hostClockMs();
  ask("sleep", ms);
  if (hostClockMs() === before) unseenMs += ms;
  nowMs += ms;
}

/** Does what is due next, or waits for it. @param {Timer | undefined} timer The next that may fire. */
function step(timer) {
  const [inFlight] = requests.values();
  if (inFlight) inFlight.lagMs ??= nowMs - inFlight.queuedAt;

  immediateRounds = immediates.size > 0 ? immediateRounds + 1 : 0;
  if (immediateRounds % IMMEDIATE_ROUNDS_MAX !== 0) return runImmediates();

  const untilTimerMs = timer ? timer.due + (inFlight?.lagMs ?? 0) - nowMs : Infinity;
  if (timer && untilTimerMs <= 0) return fire(timer);

  const timeoutMs = immediates.size > 0 ? 1 : untilTimerMs;
  if (inFlight) {
    nowMs += inFlight.request.advance(timeoutMs);
    drain();
  } else if (timeoutMs < Infinity) {
    sleep(timeoutMs);
  } else {
    throw new Error("the function's promise is pending, and nothing is left that could settle it");
  }
}

/** Completes the requests that nobody awaits. Intervals rest meanwhile, since one that sends requests might never let it end. */
function completeRequests() {
  while (requests.size > 0) step(timers.find((timer) => !timer.repeats));
}

/** Runs the loop until a promise settles, and returns its value. @param {PromiseLike<unknown>} promise */
export function wait(promise) {
  /** @type {{ value?: unknown, isRejected?: boolean } | undefined} */
  let outcome;
  Promise.resolve(promise).then(
    (value) => (outcome = { value }),
    (value) => (outcome = { value, isRejected: true }),
  );
  drain();
  for (;;) {
    if (outcome) break;
    step(timers[0]);
  }

  // The requests of the next record would otherwise wait behind them, while their own time runs.
  if (requests.size > 0) completeRequests();
  if (outcome.isRejected) throw outcome.value;
  return outcome.value;
}

/** Runs what nobody has awaited, as far as it is due. */
export function finishTurn() {
  drain();
  if (timers.length === 0 && immediates.size === 0 && requests.size === 0) {
    lastCall = undefined;
    return;
  }

  completeRequests();
  catchUp();
  while (timers.length > 0 && timers[0].due <= nowMs) fire(timers[0]);
  for (let round = 0; round < IMMEDIATE_ROUNDS_MAX && immediates.size > 0; round++) runImmediates();
  completeRequests();

  lastCall = { loopMs: nowMs, clockMs: wholeClockMs() };
  isBehind = true;
}
