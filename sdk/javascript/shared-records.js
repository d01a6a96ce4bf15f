// Finds, in tests, an object that a function emits twice or keeps, and that a later function of its chain changes.
//
// Such a change is harmless if it is overwritten before anything reads it. So each changed field is watched, and the test
// fails only if the leftover value is used. If that cannot be told, there is a warning.

import { changedParts, fingerprint, objectsIn, partsOf, warnOnce, watchField } from "./observing.js";

/** Maximum number of fields that are watched. The oldest is forgotten first. */
const WATCHED_MAX = 256;

/** @typedef {import("./observing.js").Parts} Parts */
/** @typedef {(record: unknown) => Promise<unknown> | void} Pass */
/**
 * A field that was changed after a step had emitted its object.
 * @typedef {object} Leftover
 * @property {object} object
 * @property {unknown} name
 * @property {unknown} value
 * @property {number} emitter The index of that step.
 * @property {boolean} [isEmittedAgain]
 * @property {boolean} [isReadByChanger]
 * @property {() => boolean} [stop]
 */

/** @param {string} what */
const messageAbout = (what) =>
  `an object is shared: a function has emitted it twice, or has kept it, and a later function has changed ${what}. ` +
  "Emit a copy, such as structuredClone(record), or let the later function return a new object";

/** @param {Promise<unknown> | void} pending @param {() => void} next */
const afterwards = (pending, next) => (pending ? pending.then(next) : next());

export class SharedRecordCheck {
  /** The index of the step that is running. */
  #running = 0;
  /** @type {Leftover[]} */
  #leftovers = [];
  /** @type {string | undefined} */
  #finding;
  #warn = warnOnce();
  #kinds;

  /** @param {string[]} kinds Of the chain's steps. */
  constructor(kinds) {
    this.#kinds = kinds;
  }

  /** Notes when a step is running. @param {number} at @param {Pass} step @returns {Pass} */
  tracking(at, step) {
    return (record) => {
      this.#running = at;
      return afterwards(step(record), () => void (this.#running = at - 1));
    };
  }

  /** Checks the records that a map or flatMap emits. @param {number} emitter @param {Pass} next @returns {Pass} */
  emitting(emitter, next) {
    if (this.#changerAfter(emitter) < 0) return next;

    /** The objects that later steps have changed, as they left them. @type {WeakMap<object, Parts>} */
    const changed = new WeakMap();

    return (record) => {
      const objects = objectsIn(record);
      for (const leftover of this.#leftovers) {
        if (leftover.emitter === emitter && objects.has(leftover.object)) leftover.isEmittedAgain = true;
      }

      return afterwards(next(record), () => {
        for (const [object, before] of objects) {
          const after = partsOf(object) ?? before;
          const names = changedParts(before, after);
          const earlier = changed.get(object);
          if (earlier) this.#compareCollection(object, earlier, before, after);
          if (names.length > 0) changed.set(object, after);

          for (const name of names) this.#watch({ object, name, value: after.get(name), emitter });
          if (earlier && !this.#finding) this.#warn(messageAbout("it, which may affect other records"));
        }
        if (this.#finding) throw new TypeError(this.#finding);
      });
    };
  }

  /** Watches the fields only while the chain runs, so that no other code sees accessors. */
  resume() {
    for (const leftover of this.#leftovers.splice(0)) {
      if (Object.is(partsOf(leftover.object)?.get(leftover.name), leftover.value)) this.#watch(leftover);
    }
  }

  pause() {
    this.#leftovers = this.#leftovers.filter((leftover) => leftover.stop?.());
  }

  /** Returns the next step that may change a record. @param {number} emitter */
  #changerAfter(emitter) {
    return this.#kinds.findIndex((kind, at) => at > emitter && (kind === "map" || kind === "flatMap"));
  }

  /**
   * A collection's size cannot be watched. Changes to it add up, unless the emitter resets the collection.
   * @param {object} object @param {Parts} earlier After the last record. @param {Parts} before @param {Parts} after
   */
  #compareCollection(object, earlier, before, after) {
    if (changedParts(earlier, before).length > 0) return;

    const isCollection = Array.isArray(object) || object instanceof Map || object instanceof Set;
    if (isCollection && before.size !== after.size) this.#finding ??= messageAbout("its items");
  }

  /** @param {Leftover} leftover */
  #watch(leftover) {
    const { object, name, value, emitter } = leftover;
    const report = () => (this.#finding ??= messageAbout(`its field '${name}'`));

    const onRead = () => {
      // A later function may keep its own record, and read it again.
      if (this.#running > emitter && !leftover.isEmittedAgain) return;

      // The function that has changed the field may arrive at the same value again, as with `toLowerCase`.
      if (this.#running === this.#changerAfter(emitter)) leftover.isReadByChanger = true;
      else if (!leftover.isReadByChanger) report();
    };
    const onWrite = (/** @type {unknown} */ written) => {
      if (leftover.isReadByChanger && this.#running > emitter && fingerprint(written) !== fingerprint(value)) report();
    };

    leftover.stop = watchField(object, name, onRead, onWrite);
    if (leftover.stop) this.#leftovers.push(leftover);
    if (this.#leftovers.length > WATCHED_MAX) this.#leftovers.shift()?.stop?.();
  }
}
