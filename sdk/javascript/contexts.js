// The contexts of functions. Each record has its own, so that a use after its function has ended is noticed.

import { keyOf } from "./entries.js";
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
  /** The named states that the current record uses. @type {Map<string, StoredList | StoredMap> | undefined} */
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
  /** The kinds and names of the named states. @type {string[] | undefined} */
  stateIds;
  /** Their handles, for requests. @type {unknown[] | undefined} */
  handles;
  /** @type {[number, string, number, boolean][]} */
  timers = [];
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
    if (this.views) {
      for (const view of this.views.values()) view.end();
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
    return this.chain.runEmitted(this.emitted, { sides: this.sides, timers: this.timers, accumulated, states });
  }

  /** Returns the key and state of a context's record. @param {Context} context */
  entryOf(context) {
    if (this.current === context && this.entry) return this.entry;
    this.of(context);
    throw new TypeError("this record has no key, so it has no timers, and only broadcast and operator state");
  }

  /** @param {Context} context @param {unknown} at @param {unknown} clock @param {boolean} isSet */
  changeTimer(context, at, clock, isSet) {
    this.entryOf(context);
    this.timers.push([this.place, isProcessingTime(clock) ? "processing" : "event", timeMs(at), isSet]);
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
    const batch = this.batch.of(this);
    const id = `${state?.kind} ${state?.name}`;
    const position = batch.stateIds?.lastIndexOf(id) ?? -1;
    if (position < 0) throw new TypeError(`the state ${shown(state?.name)} is not among the \`states\` of this operator`);
    batch.views ??= new Map();
    let view = batch.views.get(id);
    if (!view) {
      const hasKey = state.kind === "map" || state.kind === "list";
      const place = JSON.stringify([batch.handles?.[position], hasKey ? batch.entryOf(this).text : null]).slice(1, -1);
      /** @type {import("./states.js").Ask} */
      const ask = (operation, ...texts) => batch.of(this).host.request(`{"${operation}":[${[place, ...texts].join(",")}]}`);
      const readOnly = state.kind === "broadcast" && !batch.isBroadcast ? state.name : undefined;
      const isMap = state.kind === "map" || state.kind === "broadcast";
      const observe = (/** @type {unknown[]} */ items) => batch.listCheck?.observe(state.name, items);
      view = isMap ? new StoredMap(batch.values, ask, readOnly) : new StoredList(batch.values, ask, observe);
      batch.views.set(id, view);
    }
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
