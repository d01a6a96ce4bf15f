// The event loop. It runs inside a call of the core: while a function's promise is awaited, and once before the call returns.

import engine from "millrace:engine";

import { ask } from "./services.js";

/** Maximum number of timers that are set. */
const TIMERS_MAX = 10_000;
/** As in Node.js, a longer delay counts as 1 ms. */
const DELAY_MS_MAX = 2 ** 31 - 1;

/** Sorted by `due`. @type {{ id: number, due: number, everyMs?: number, run(): void }[]} */
let timers = [];
let lastId = 0;
/** The loop's own time. It passes only by sleeping and between calls, so the order of timers is the same in every run. */
let nowMs = 0;
let idleSince = 0;
/** The reasons of rejected promises without a handler, by their promises. @type {Map<object, unknown>} */
const unhandled = new Map();

engine.onRejection((promise, reason, isHandled) => {
  if (isHandled) unhandled.delete(promise);
  else unhandled.set(promise, reason);
});

/** @param {(typeof timers)[number]} timer */
function insert(timer) {
  if (timers.length === TIMERS_MAX)
    throw new RangeError(`more than ${TIMERS_MAX} timers are set: clear those that are not needed`);
  let at = timers.length;
  while (at > 0 && timers[at - 1].due > timer.due) at--;
  timers.splice(at, 0, timer);
  return timer.id;
}

/** @param {boolean} repeats @returns {(run: Function, delay?: number, ...given: unknown[]) => number} */
const setting =
  (repeats) =>
  (run, delay = 1, ...given) => {
    if (typeof run !== "function") throw new TypeError("a timer needs a function");
    const ms = delay >= 1 && delay <= DELAY_MS_MAX ? Math.trunc(delay) : 1;
    return insert({ id: ++lastId, due: nowMs + ms, everyMs: repeats ? ms : undefined, run: () => run(...given) });
  };

export const setTimeout = setting(false);
export const setInterval = setting(true);

/** @param {unknown} id */
export function clearTimeout(id) {
  timers = timers.filter((timer) => timer.id !== id);
}

/** Runs all microtasks. Like Node.js, fails if a rejected promise then has no handler. */
function drain() {
  engine.runMicrotasks();
  if (unhandled.size === 0) return;
  const [reason] = unhandled.values();
  unhandled.clear();
  throw reason instanceof Error ? reason : new Error(`unhandled promise rejection: ${String(reason)}`);
}

function fireNext() {
  const [timer] = timers.splice(0, 1);
  if (timer.everyMs) insert({ ...timer, due: nowMs + timer.everyMs });
  timer.run();
  drain();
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
    if (outcome?.isRejected) throw outcome.value;
    if (outcome) return outcome.value;
    if (timers.length === 0) throw new Error("the function's promise is pending, and nothing is left that could settle it");
    if (timers[0].due > nowMs) ask("sleep", timers[0].due - nowMs);
    nowMs = Math.max(nowMs, timers[0].due);
    fireNext();
  }
}

/** Runs what nobody has awaited, as far as it is due. */
export function finishTurn() {
  drain();
  if (timers.length > 0 && idleSince > 0) nowMs += Math.max(0, Date.now() - idleSince);
  while (timers.length > 0 && timers[0].due <= nowMs) fireNext();
  idleSince = timers.length > 0 ? Date.now() : 0;
}
