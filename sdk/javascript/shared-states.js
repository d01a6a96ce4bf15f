// Finds objects that the states of several keys or windows share in edition 2027.

import { SAMPLED_RECORDS, changedParts, fail, fingerprint, objectsIn, partsOf, warnOnce, watchField } from "./observing.js";
import { isPromise } from "./promises.js";

/** @typedef {import("./calls.js").User} User */
/** @typedef {import("./entries.js").Entry} Entry */
/** @typedef {import("./observing.js").Parts} Parts */

/** Maximum length of the fingerprint of a state that is checked for every event. */
const CHECKED_LENGTH_MAX = 1024;

/** Maximum number of objects that are watched as possible defaults. A default is among the first that an operator stores. */
const DEFAULTS_MAX = 32;

/** Maximum number of calls of one function that are searched for shared defaults. Each search walks the whole state. */
const SEARCHED_CALLS_MAX = 2_000;

const MESSAGE =
  "a change to the state of one key or window has reached another, because they share an object. " +
  "Put a copy of a shared object, such as a default, into each state: structuredClone(DEFAULT)";

/** Detects that a small state has changed between two events of its key. On a cluster, it samples and only warns. */
export class IdleStateCheck {
  /** Each state after its last event, or null once it is too large. @type {WeakMap<Entry, string | null>} */
  #texts = new WeakMap();
  #complain;

  /** @param {boolean} isTest */
  constructor(isTest) {
    this.#complain = isTest ? fail : warnOnce();
    this.eventsLeft = isTest ? Infinity : SAMPLED_RECORDS;
  }

  /** @param {Entry} entry */
  beforeEvent(entry) {
    const expected = --this.eventsLeft > 0 && this.#texts.get(entry);
    if (expected && expected !== fingerprint(entry.state)) this.#complain(MESSAGE);
  }

  /** @param {Entry} entry */
  afterEvent(entry) {
    if (this.eventsLeft <= 0 || this.#texts.get(entry) === null) return;

    const text = fingerprint(entry.state);
    this.#texts.set(entry, text.length <= CHECKED_LENGTH_MAX ? text : null);
  }
}

/**
 * Watches an object until the returned function is called. That returns the fields that were replaced without being read.
 * @param {object} object
 */
function watchOverwrites(object) {
  const read = new Set();
  const watches = Array.from(partsOf(object)?.keys() ?? [], (name) => ({
    name,
    stop: watchField(object, name, () => read.add(name)),
  }));
  return () => watches.filter(({ name, stop }) => stop?.() === false && !read.has(name)).map(({ name }) => name);
}

/**
 * Returns whether a function has built on an object's contents. Reusing it as scratch space is harmless.
 * @param {Parts} before @param {Parts} after @param {unknown[]} overwritten
 */
function buildsOn(before, after, overwritten) {
  if (overwritten.length === before.size) return false;
  return changedParts(before, after).some((name) => !overwritten.includes(name));
}

/** Fails a test if a function changes an object that it has also put into another state. */
class DefaultCheck {
  /** Each object of a state, when it was last seen. @type {WeakMap<object, { owner: unknown, parts: Parts }>} */
  #seen = new WeakMap();
  /** @type {Set<object>} */
  #defaults = new Set();
  #callsLeft = SEARCHED_CALLS_MAX;

  /**
   * @param {unknown} previous The state that the function gets. @param {() => any} run
   * @param {(result: unknown) => unknown[]} storedBy Returns the new state, followed by the values for named states.
   */
  around(previous, run, storedBy) {
    if (this.#callsLeft-- <= 0) return run();

    const watched = previous === undefined ? [...this.#defaults] : [];
    const stops = watched.map(watchOverwrites);

    const finish = (/** @type {unknown} */ result) => {
      const overwrites = new Map(watched.map((object, at) => [object, stops[at]()]));
      this.#compare(previous, storedBy(result), overwrites);
      return result;
    };
    const result = run();
    return isPromise(result) ? result.then(finish) : finish(result);
  }

  /** @param {unknown} previous @param {unknown[]} stored @param {Map<object, unknown[]>} overwrites */
  #compare(previous, stored, overwrites) {
    const [state] = stored;
    const isNew = previous === undefined;

    for (const [object, parts] of objectsIn(isNew ? stored : state)) {
      const seen = this.#seen.get(object);
      this.#seen.set(object, { owner: state, parts });
      if (isNew && object !== stored && this.#defaults.size < DEFAULTS_MAX) this.#defaults.add(object);
      if (!seen) continue;

      // A new state is copied, but only after the function has changed the default.
      const overwritten = overwrites.get(object);
      if (overwritten && buildsOn(seen.parts, parts, overwritten)) fail(MESSAGE);

      // An object that is added to a state in place is not copied at all.
      const isInTwoStates = !isNew && state === previous && seen.owner !== state;
      if (isInTwoStates && changedParts(seen.parts, parts).length > 0) fail(MESSAGE);
    }
  }
}

/** In tests, adds the check for shared defaults to a fold. @param {User} fold @param {import("./values.js").Values} values */
export function checkedFold(fold, { findsSharing }) {
  if (!findsSharing) return fold;

  const check = new DefaultCheck();
  return (/** @type {unknown} */ state, /** @type {unknown} */ record) =>
    check.around(state, () => fold(state, record), Array.of);
}

/**
 * Likewise for an operator's functions, whose second argument is the context.
 * @param {User[]} functions @param {import("./values.js").Values} values @returns {User[]}
 */
export function checkedHandlers(functions, { findsSharing }) {
  if (!findsSharing) return functions;

  const check = new DefaultCheck();
  return functions.map((handle) => (record, context) => {
    const { batch } = context;
    if (!batch.entry) return handle(record, context);

    const stored = () => [batch.entry.state, ...Array.from(batch.views ?? [], (view) => view.pendingValues()).flat()];
    return check.around(batch.entry.state, () => handle(record, context), stored);
  });
}
