// The contexts of functions.

/** The accumulators of one call, which are returned with its outputs. */
class Accumulators {
  /** @type {Map<string, [string, string, number, number]>} */
  added = new Map();

  /** @param {string} name @param {string} kind @param {number} number @param {(sum: number, number: number) => number} join */
  add(name, kind, number, join) {
    const known = this.added.get(name);
    if (!known) this.added.set(name, [name, kind, number, 1]);
    else if (known[1] !== kind) throw new Error(`accumulator '${name}' is used as two kinds; give each its own name`);
    else [known[2], known[3]] = [join(known[2], number), known[3] + 1];
  }
}

const sum = (/** @type {number} */ a, /** @type {number} */ b) => a + b;

/** The context of a function without a key. One object serves a whole call. */
export class Context {
  /** @type {unknown[][]} */
  outputs = [];
  /** @type {number | null} */
  timestamp = null;
  #accumulators = new Accumulators();

  /** @param {unknown} value @param {number} [timestamp] */
  emit(value, timestamp) {
    this.outputs.push(timestamp === undefined ? [value] : [value, timestamp]);
  }

  /** @param {string} tag @param {unknown} value */
  output(tag, value) {
    this.outputs.push([value, null, tag]);
  }

  /** @param {string} name @param {number} [by] */
  count(name, by = 1) {
    this.#accumulators.add(name, "count", by, sum);
  }

  /** @param {string} name @param {number} number */
  sum(name, number) {
    this.#accumulators.add(name, "sum", number, sum);
  }

  /** @param {string} name @param {number} number */
  minimum(name, number) {
    this.#accumulators.add(name, "minimum", number, Math.min);
  }

  /** @param {string} name @param {number} number */
  maximum(name, number) {
    this.#accumulators.add(name, "maximum", number, Math.max);
  }

  /** @param {string} name @param {number} number */
  average(name, number) {
    this.#accumulators.add(name, "average", number, sum);
  }

  /** Returns the records emitted since the last call. */
  takeOutputs() {
    const outputs = this.outputs;
    this.outputs = [];
    return outputs;
  }

  get accumulated() {
    return [...this.#accumulators.added.values()];
  }
}

/** The context of a function with state and timers for each key. */
export class KeyedContext extends Context {
  /** @type {unknown} */
  key;
  place = 0;
  /** @type {[number, string, number, boolean][]} */
  timers = [];
  /** @type {unknown[]} */
  states;
  /** Maps the index of each used state to whether the state was written. @type {Map<number, boolean>} */
  used = new Map();

  /** @param {unknown[]} states @param {number | null} watermark @param {number} now */
  constructor(states, watermark, now) {
    super();
    this.states = states;
    this.watermark = watermark;
    this.now = now;
  }

  get state() {
    // A state that was read is always returned to the core, because it may have been changed in place.
    if (!this.used.has(this.place)) this.used.set(this.place, false);
    return this.states[this.place] ?? undefined;
  }

  set state(value) {
    this.used.set(this.place, true);
    this.states[this.place] = value ?? null;
  }

  /** @param {number} at @param {"event" | "processing"} [clock] */
  setTimer(at, clock = "event") {
    this.timers.push([this.place, clock, at, true]);
  }

  /** @param {number} at @param {"event" | "processing"} [clock] */
  deleteTimer(at, clock = "event") {
    this.timers.push([this.place, clock, at, false]);
  }
}
