// The contexts of functions. Each record has its own, so that a use after its function has ended is noticed.

import { keyOf } from "./entries.js";
import { positionOf } from "./named-states.js";
import { partialCopy } from "./partial-copy.js";
import { shown } from "./failures.js";
import { StoredList, StoredMap } from "./states.js";
import { isProcessingTime, milliseconds, timeMs } from "./windows.js";

/** What the records of one call share. */
export class Batch {
  /** The context of the function that is running. @type {Context | undefined} */
  current;
  /** The index of the current event or window. */
  index = 0;
  /** @type {import("./chains.js").Emitted} */
  emitted = { from: [], records: [], times: [] };
  /** @type {[from: number, tag: string, record: unknown][]} */
  sides = [];
  /** The named states that the current record uses. @type {(StoredList | StoredMap)[] | undefined} */
  views;
  /** @type {Map<string, [string, string, number, number]> | undefined} */
  accumulated;
  /** The key of the current record. @type {import("./entries.js").Entry | undefined} */
  entry;
  /** The position of that key. */
  place = 0;
  /** Whether the current record has read or written its key's state. */
  usesState = false;
  /** Whether the current record comes from a broadcast stream. */
  isBroadcast = false;
  /** @type {import("./named-states.js").NamedStates | undefined} */
  named;
  /** @type {[number, string, number, boolean][]} */
  timers = [];
  /** The current event, if this call is for timers. @type {[number, null, number, string] | undefined} */
  firing;
  /** The call has to end before a timer at this time, because a handler has changed what fires from then on. */
  stopAt = Infinity;
  /** The number of handled events, if the call has ended early. @type {number | undefined} */
  handled;
  /** @type {number | null} */
  watermark = null;
  now = 0;
  /** @type {import("./states.js").ListCheck | undefined} */
  listCheck;

  /**
   * @param {import("./values.js").Values} values @param {import("./promises.js").Host} host
   * @param {import("./chains.js").Chain} chain
   */
  constructor(values, host, chain) {
    this.values = values;
    this.host = host;
    this.chain = chain;
  }

  endRecord() {
    const { views } = this;
    if (views) {
      for (let at = 0; at < views.length; at++) views[at].end();
      this.views = undefined;
    }
    this.current = undefined;
    this.index++;
  }

  /**
   * Emits a record that cannot be frozen. The chain gets it at once, before the function can change it.
   * @param {unknown} record @param {number | undefined} time
   */
  emitLive(record, time) {
    const earlier = this.emitted;
    this.emitted = { from: [], records: [], times: [] };
    this.chain.runEarly(earlier);
    this.chain.runEarly({ from: [this.index], records: [partialCopy(record)], times: [time], areLive: true });
  }

  /** Passes the emitted records through the chain, and returns the reply. @param {unknown[]} [states] */
  reply(states) {
    const accumulated = this.accumulated && [...this.accumulated.values()];
    const { sides, timers, handled } = this;
    return this.chain.runEmitted(this.emitted, { sides, timers, handled, accumulated, states });
  }

  /** Returns the key and state of a context's record. @param {Context} context */
  entryOf(context) {
    if (this.current === context && this.entry) return this.entry;
    this.of(context);
    throw new TypeError("this record has no key, so it has no timers, and only broadcast and operator state");
  }

  /** @param {Context} context @param {unknown} at @param {unknown} clock @param {boolean} isSet */
  changeTimer(context, at, clock, isSet) {
    if (this.current !== context || !this.entry) this.entryOf(context);
    const name = clock !== "event" && isProcessingTime(clock) ? "processing" : "event";
    const time = timeMs(at);
    this.timers.push([this.place, name, time, isSet]);

    const { firing } = this;
    if (firing && name === firing[3] && (isSet || time > firing[2]) && time < this.stopAt) this.stopAt = time;
  }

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
    this.accumulated ??= new Map();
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
    const batch = this.batch.current === this ? this.batch : this.batch.of(this);
    const time = timestamp === undefined || timestamp === null ? undefined : timeMs(timestamp);

    let record;
    try {
      record = batch.values.record(value);
    } catch (error) {
      if (!batch.chain.acceptsLive) throw error;
      batch.emitLive(value, time);
      return;
    }

    const emitted = batch.emitted;
    if (time !== undefined) emitted.times[emitted.records.length] = time;
    emitted.records.push(record);
    emitted.from.push(batch.index);
  }

  /** @param {string} tag @param {unknown} value */
  output(tag, value) {
    if (typeof tag !== "string") throw new TypeError(`the tag of a side output has to be a string, but is ${shown(tag)}`);
    const batch = this.batch.of(this);
    batch.sides.push([batch.index, tag, batch.values.record(value)]);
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
  get key() {
    const entry = this.batch.entryOf(this);
    /** @type {unknown} */
    this.ownKey = this.ownKey ?? keyOf(entry);
    return this.ownKey;
  }

  get watermark() {
    return this.batch.watermark;
  }

  get now() {
    return this.batch.now;
  }

  // Calls are expensive in QuickJS, so the accessors call `entryOf` only for its errors.
  get state() {
    const batch = this.batch;
    const entry = (batch.current === this && batch.entry) || batch.entryOf(this);
    batch.usesState = true;
    return entry.state;
  }

  set state(value) {
    const batch = this.batch;
    const entry = (batch.current === this && batch.entry) || batch.entryOf(this);
    entry.isWritten = batch.usesState = true;
    if (value && value === entry.state && batch.values.isShared) return;

    // An object may be changed in place until the function ends.
    entry.state = typeof value === "object" && value !== null && !(value instanceof Date) ? value : batch.values.kept(value);
  }

  /** @param {import("./states.js").State} state */
  use(state) {
    const batch = this.batch.current === this ? this.batch : this.batch.of(this);
    const { named, views } = batch;
    // A function may also describe the state anew.
    let position = named ? named.states.indexOf(state) : -1;
    if (position < 0) position = positionOf(state, named?.states ?? []);

    const { store, isMap, hasKeys } = /** @type {import("./named-states.js").NamedStates} */ (named).declared[position];
    for (let at = 0; views && at < views.length; at++) if (views[at].store === store) return views[at];

    const key = hasKeys ? /** @type {string} */ ((batch.entry ?? batch.entryOf(this)).text) : null;
    const view = isMap
      ? new StoredMap(batch, this, store, key, hasKeys || batch.isBroadcast ? undefined : state.name)
      : new StoredList(batch, this, store, key, state.name);
    if (views) views.push(view);
    else batch.views = [view];
    return view;
  }

  /** @param {number | Date} at @param {import("./index.js").Clock} [clock] */
  setTimer(at, clock = "event") {
    this.batch.changeTimer(this, at, clock, true);
  }

  /** @param {import("./index.js").Duration} duration */
  setTimerAfter(duration) {
    const at = this.now + milliseconds(duration);
    this.setTimer(at, "processing");
    return at;
  }

  /** @param {number | Date} at @param {import("./index.js").Clock} [clock] */
  deleteTimer(at, clock = "event") {
    this.batch.changeTimer(this, at, clock, false);
  }
}
