// The contexts of functions. Each record has its own, so that a use after its function has ended is noticed.

import { shown } from "./failures.js";
import { StoredList, StoredMap } from "./states.js";
import { thaw } from "./tags.js";
import { isProcessingTime, timeMs } from "./windows.js";

/**
 * @typedef {object} Keyed
 * @property {unknown} key It is frozen.
 * @property {unknown} state
 * @property {boolean} [isFrozen] Whether the state is.
 * @property {string} [text] Of the key, for requests.
 * @property {boolean} [isUsed]
 * @property {boolean} [isWritten]
 */

/** Returns a key of its own, which a function may change. @param {Keyed} keyed */
export const keyOf = ({ key }) => (typeof key === "object" ? thaw(JSON.parse(JSON.stringify(key))) : key);

/** What the records of one call share. */
export class Batch {
  /** The context of the function that is running. @type {Context | undefined} */
  current;
  /** Of the current record. @type {unknown[][]} */
  outputs = [];
  /** The named states that the current record uses. @type {Map<string, StoredList | StoredMap>} */
  views = new Map();
  /** @type {Map<string, [string, string, number, number]>} */
  accumulated = new Map();
  /** @type {Keyed[]} */
  keys = [];
  /** The key whose state the current record has used. @type {Keyed | undefined} */
  used;
  /** Of the named states, by their kinds and names. @type {Map<string, unknown>} */
  handles = new Map();
  /** @type {[number, string, number, boolean][]} */
  timers = [];
  /** @type {number | null} */
  watermark = null;
  now = 0;

  /** @param {import("./values.js").Values} values @param {import("./promises.js").Host} host */
  constructor(values, host) {
    this.values = values;
    this.host = host;
  }

  /** Returns what the function has emitted. @param {any} result */
  endRecord = (result) => {
    if (typeof result === "object" && result?.[Symbol.toStringTag]?.endsWith?.("Generator")) {
      throw new TypeError("this function cannot be a generator: call context.emit(), or use flatMap");
    }
    if (this.views.size > 0) {
      for (const view of this.views.values()) view.end();
      this.views.clear();
    }
    const { used } = this;
    if (used && typeof used.state === "object" && used.state !== null && this.values.isCopied(used.state)) {
      // The next record gets the state as it would in another batch.
      used.state = this.values.state(used.state);
      used.isFrozen = true;
    }
    this.used = undefined;
    const outputs = this.outputs;
    this.outputs = [];
    this.current = undefined;
    return outputs;
  };

  /** @param {unknown} outputs */
  reply = (outputs) => ({ outputs, accumulated: [...this.accumulated.values()] });

  /** Returns itself, if the context's function has not ended. @param {Context} context */
  of(context) {
    if (this.current === context) return this;
    throw new Error("a context was used after its function had ended: await every promise that uses it");
  }

  /** @param {string} name @param {string} kind @param {number} number @param {(known: number, number: number) => number} join */
  accumulate(name, kind, number, join) {
    if (typeof name !== "string" || !Number.isFinite(number)) {
      throw new TypeError(`an accumulator needs a name and a finite number, but got ${shown(name)} and ${shown(number)}`);
    }
    const known = this.accumulated.get(name);
    if (!known) this.accumulated.set(name, [name, kind, number, 1]);
    else if (known[1] !== kind) throw new Error(`accumulator '${name}' is used as two kinds; give each its own name`);
    else [known[2], known[3]] = [join(known[2], number), known[3] + 1];
  }
}

const sum = (/** @type {number} */ a, /** @type {number} */ b) => a + b;

/** The context of a function without a key. */
export class Context {
  /** @param {Batch} batch @param {number | null} timestamp */
  constructor(batch, timestamp) {
    this.batch = batch;
    this.timestamp = timestamp;
    batch.current = this;
  }

  /** @param {unknown} value @param {number | Date | null} [timestamp] */
  emit(value, timestamp) {
    const batch = this.batch.of(this);
    const record = batch.values.record(value);
    batch.outputs.push(timestamp === undefined || timestamp === null ? [record] : [record, timeMs(timestamp)]);
  }

  /** @param {string} tag @param {unknown} value */
  output(tag, value) {
    if (typeof tag !== "string") throw new TypeError(`the tag of a side output has to be a string, but is ${shown(tag)}`);
    this.batch.of(this).outputs.push([this.batch.values.record(value), null, tag]);
  }

  /** @param {string} name @param {number} [by] */
  count(name, by = 1) {
    if (Number.isFinite(by) && !Number.isInteger(by)) throw new TypeError(`a counter cannot grow by ${by}: use context.sum()`);
    this.batch.of(this).accumulate(name, "count", by, sum);
  }

  /** @param {string} name @param {number} number */
  sum(name, number) {
    this.batch.of(this).accumulate(name, "sum", number, sum);
  }

  /** @param {string} name @param {number} number */
  minimum(name, number) {
    this.batch.of(this).accumulate(name, "minimum", number, Math.min);
  }

  /** @param {string} name @param {number} number */
  maximum(name, number) {
    this.batch.of(this).accumulate(name, "maximum", number, Math.max);
  }

  /** @param {string} name @param {number} number */
  average(name, number) {
    this.batch.of(this).accumulate(name, "average", number, sum);
  }
}

/** The context of a function with states and timers. */
export class KeyedContext extends Context {
  /** @type {unknown} */
  #key;

  /**
   * @param {Batch} batch @param {number | null} timestamp @param {number | null} place Of its key. @param {boolean} isBroadcast
   */
  constructor(batch, timestamp, place, isBroadcast) {
    super(batch, timestamp);
    this.place = place;
    this.isBroadcast = isBroadcast;
  }

  #here() {
    this.batch.of(this);
    if (this.place === null)
      throw new TypeError("this record has no key, so it has no timers, and only broadcast and operator state");
    return this.place;
  }

  get key() {
    const keyed = this.batch.keys[this.#here()];
    return (this.#key ??= keyOf(keyed));
  }

  get watermark() {
    return this.batch.watermark;
  }

  get now() {
    return this.batch.now;
  }

  get state() {
    const keyed = (this.batch.used = this.batch.keys[this.#here()]);
    // A state that was read is always returned to the core, because it may have been changed in place.
    keyed.isUsed = true;
    if (keyed.isFrozen) keyed.state = keyed.state === null ? undefined : thaw(keyed.state);
    keyed.isFrozen = false;
    return keyed.state;
  }

  set state(value) {
    const keyed = (this.batch.used = this.batch.keys[this.#here()]);
    keyed.isUsed = keyed.isWritten = true;
    keyed.isFrozen = false;
    // An object may be changed in place until the function ends.
    keyed.state = typeof value === "object" && value !== null && !(value instanceof Date) ? value : this.batch.values.kept(value);
  }

  /** @param {import("./states.js").State} state */
  use(state) {
    const batch = this.batch.of(this);
    const id = `${state?.kind} ${state?.name}`;
    if (!batch.handles.has(id))
      throw new TypeError(`the state ${shown(state?.name)} is not among the \`states\` of this operator`);
    let view = batch.views.get(id);
    if (!view) {
      const hasKey = state.kind === "map" || state.kind === "list";
      const place = JSON.stringify([batch.handles.get(id), hasKey ? batch.keys[this.#here()].text : null]).slice(1, -1);
      /** @type {import("./states.js").Ask} */
      const ask = (operation, ...texts) => batch.of(this).host.request(`{"${operation}":[${[place, ...texts].join(",")}]}`);
      const readOnly = state.kind === "broadcast" && !this.isBroadcast ? state.name : undefined;
      const isMap = state.kind === "map" || state.kind === "broadcast";
      view = isMap ? new StoredMap(batch.values, ask, readOnly) : new StoredList(batch.values, ask);
      batch.views.set(id, view);
    }
    return view;
  }

  /** @param {number | Date} at @param {import("./index.js").Clock} [clock] */
  setTimer(at, clock = "event") {
    this.batch.timers.push([this.#here(), isProcessingTime(clock) ? "processing" : "event", timeMs(at), true]);
  }

  /** @param {number | Date} at @param {import("./index.js").Clock} [clock] */
  deleteTimer(at, clock = "event") {
    this.batch.timers.push([this.#here(), isProcessingTime(clock) ? "processing" : "event", timeMs(at), false]);
  }
}
