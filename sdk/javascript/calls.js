// Wraps the application's functions, so that each handles many records in one call. `sdk/core/src/functions.rs` describes the
// inputs and outputs. A wrapper returns frozen values, or a promise of them.

import { Batch, Context, KeyedContext, keyOf } from "./contexts.js";
import { blameHere, shown } from "./failures.js";
import { after, awaited, collected, inOrder, isPromise } from "./promises.js";

/** @typedef {import("./values.js").Values} Values */
/** @typedef {import("./promises.js").Host & { text: string, thaw(parsed: any): any }} Call */
/** @typedef {(input: any, call: Call) => unknown} Wrapped */
/** @typedef {(...given: any[]) => any} User */

const { isArray } = Array;

/** @param {unknown[]} functions */
export function check(...functions) {
  for (const given of functions) {
    if (typeof given !== "function") throw new TypeError(`an operator needs a function, but got ${shown(given)}`);
  }
}

/** @param {any} value */
const same = (value) => value;

/** Returns a state that the core has sent. @param {unknown} state @param {Call} call */
export const stateOf = (state, call) => (state === null ? undefined : call.thaw(state));

/** Wraps a function that returns one value for each record. @param {User} function_ @param {User} freeze @returns {Wrapped} */
export function each(function_, freeze) {
  check(function_);
  const blame = blameHere();
  return (records, call) =>
    inOrder(call.thaw(records), call, function_, freeze, (error, record) => blame(error, "record", record));
}

/** Wraps a function that returns any number of records. @param {User} function_ @param {Values} values @returns {Wrapped} */
export function many(function_, { record: freeze }) {
  check(function_);
  const blame = blameHere();
  const listOf = (/** @type {any} */ found) => {
    if (isArray(found)) {
      const items = found.slice();
      for (let at = items.length; at--;) if (typeof items[at] !== "string") items[at] = freeze(items[at]);
      return items;
    }
    if (found === null || found === undefined) return [];
    if (typeof found === "object" && Symbol.iterator in found) return Array.from(found, (item) => freeze(item));
    if (typeof found === "object" && Symbol.asyncIterator in found) return collected(found[Symbol.asyncIterator](), freeze);
    throw new TypeError(`flatMap's function has to return a list, but returned ${shown(found)}`);
  };
  return (records, call) => {
    const start = (/** @type {unknown} */ record) => {
      const found = function_(record);
      return isArray(found) ? listOf(found) : after(found, call, listOf);
    };
    return inOrder(call.thaw(records), call, start, same, (error, record) => blame(error, "record", record));
  };
}

/** Wraps a function that has a context, but no key. @param {User} function_ @param {Values} values @returns {Wrapped} */
export function process(function_, values) {
  check(function_);
  const blame = blameHere();
  return (records, call) => {
    const batch = new Batch(values, call);
    const start = (/** @type {any[]} */ row) => function_(row[0], new Context(batch, row[1]));
    const outputs = inOrder(call.thaw(records), call, start, batch.endRecord, (error, row) => blame(error, "record", row[0]));
    return after(outputs, call, batch.reply);
  };
}

/**
 * Wraps the functions of an operator with states or two inputs.
 * @param {{ first: User, second?: User, onTimer?: User }} functions
 * @param {import("./states.js").State[]} states @param {Values} values @param {boolean} isKeyed @returns {Wrapped}
 */
export function events({ first, second = first, onTimer = same }, states, values, isKeyed) {
  check(first, second, onTimer);
  const blame = blameHere();
  const isTimer = (/** @type {unknown} */ cause) => cause === "event" || cause === "processing";
  return (given, call) => {
    const batch = new Batch(values, call);
    batch.keys = given.keys.map((/** @type {any[]} */ [key, state, text]) => ({
      key,
      state: stateOf(state, call),
      text,
    }));
    batch.handles = new Map(states.map(({ name, kind }, at) => [`${kind} ${name}`, given.states[at]]));
    [batch.watermark, batch.now] = [given.watermark === "end" ? Infinity : given.watermark, given.now];
    const start = (/** @type {any[]} */ event) => {
      const cause = event[3];
      const context = new KeyedContext(batch, event[2], event[0], cause === "broadcast");
      if (cause === undefined) return first(event[1], context);
      return isTimer(cause) ? onTimer(context, cause) : second(event[1], context);
    };
    const blamed = (/** @type {unknown} */ error, /** @type {any[]} */ [place, record, , cause]) =>
      isTimer(cause) ? blame(error, "key of the timer", keyOf(batch.keys[place])) : blame(error, "record", record);
    const stored = (/** @type {import("./contexts.js").Keyed} */ keyed, /** @type {number} */ place) => {
      const { state, isFrozen, isUsed, isWritten = false } = keyed;
      try {
        return isUsed ? [[place, isFrozen ? state : state === undefined ? null : values.state(state), isWritten]] : [];
      } catch (error) {
        throw blame(error, "key of the state", keyOf(keyed));
      }
    };
    return after(inOrder(call.thaw(given.events), call, start, batch.endRecord, blamed), call, (outputs) =>
      isKeyed ? { ...batch.reply(outputs), states: batch.keys.flatMap(stored), timers: batch.timers } : batch.reply(outputs),
    );
  };
}

/** Wraps a fold that emits its state after every record. @param {User} function_ @param {Values} values @returns {Wrapped} */
export function running(function_, values) {
  check(function_);
  const blame = blameHere();
  const blamed = (/** @type {unknown} */ error, /** @type {unknown} */ record) => blame(error, "record", record);
  return (groups, call) => {
    /** @type {unknown} */
    let state;
    const start = (/** @type {unknown} */ record) => function_(state, record);
    const finish = (/** @type {unknown} */ result) => {
      if (typeof result === "string" || (typeof result === "number" && result > 0 && result < Infinity)) return (state = result);
      state = values.kept(result);
      return values.state(state);
    };
    const ofKey = (/** @type {any[]} */ group) => {
      state = stateOf(group[0], call);
      return inOrder(call.thaw(group[1]), call, start, finish, blamed);
    };
    return inOrder(groups, call, ofKey, same, same);
  };
}

/**
 * Wraps the fold of a window.
 * @param {User} function_ @param {Values} values
 * @returns {(kept: any[], call: Call) => any} Folds the records that a window has kept into its state.
 */
export function folding(function_, { isExact, kept: keep }) {
  check(function_);
  const blame = blameHere();
  /** @param {any} state @param {unknown[]} records @param {Call} call @param {number} at @returns {any} */
  const from = (state, records, call, at) => {
    try {
      for (const count = records.length; at < count; at++) {
        state = function_(state, records[at]);
        if (isExact ? typeof state !== "object" : typeof state === "number" && state > 0 && state < 1e308) continue;
        if (isPromise(state)) {
          if (!call.wait) return resumed(state, records, call, at);
          state = call.wait(state);
        }
        state = keep(state);
      }
    } catch (error) {
      throw blame(error, "record", records[at]);
    }
    return state;
  };
  /** @type {typeof from} */
  const resumed = (promise, records, call, at) =>
    Promise.resolve(promise)
      .then(keep)
      .then(
        (state) => from(state, records, call, at + 1),
        (error) => Promise.reject(blame(error, "record", records[at])),
      );
  return (kept, call) => from(stateOf(kept[0], call), call.thaw(kept[1]), call, 0);
}

/** Wraps a function that returns the state of a window. @param {Wrapped} compute @param {Values} values @returns {Wrapped} */
export function stored(compute, values) {
  const blame = blameHere();
  const freeze = (/** @type {unknown} */ state) => {
    try {
      return values.state(state);
    } catch (error) {
      throw blame(error, "state", state);
    }
  };
  return (input, call) => after(compute(input, call), call, freeze);
}

/** Wraps a function that joins the states of two windows. @param {User} merge @param {Wrapped} fold @returns {Wrapped} */
export function merging(merge, fold) {
  check(merge);
  const blame = blameHere();
  return (parts, call) => {
    const joined = (/** @type {unknown[]} */ states) => {
      // A window that has had no record yet has nothing to merge.
      if (states[0] === undefined) return [states[1]];
      return inOrder(
        [states],
        call,
        ([one, another]) => merge(one, another),
        same,
        (error) => blame(error, "states", states),
      );
    };
    const states = inOrder(parts, call, (kept) => fold(kept, call), same, same);
    return after(after(states, call, joined), call, ([state]) => state);
  };
}

/** @param {number[] | null} bounds */
export const windowOf = (bounds) => bounds && { start: bounds[0], end: bounds[1] };

/**
 * Wraps the end of a fold, which emits the key, the state and the window, or only a part of the state.
 * @param {Wrapped} fold @param {Values} values @param {User} [part] @returns {Wrapped}
 */
export function folded(fold, values, part) {
  const blame = blameHere();
  return (windows, call) => {
    /** @type {any[]} */
    let row;
    const start = (/** @type {any[]} */ next) => fold([(row = next)[2], row[3]], call);
    // The key is still frozen.
    const finish = (/** @type {unknown} */ state) => [
      [part ? values.record(part(state)) : [row[0], values.record(state), windowOf(row[1])]],
    ];
    const outputs = inOrder(windows, call, start, finish, (error) => blame(error, "key of the window", call.thaw(row[0])));
    return after(outputs, call, (found) => ({ outputs: found }));
  };
}

/**
 * Wraps a function of a window's key, its two contents, a context and the window.
 * @param {User} finish @param {Values} values @returns {Wrapped}
 */
export function ended(finish, values) {
  const blame = blameHere();
  return (windows, call) => {
    const batch = new Batch(values, call);
    const start = (/** @type {any[]} */ row) => finish(row[0], row[2], row[3], new Context(batch, null), windowOf(row[1]));
    const outputs = inOrder(call.thaw(windows), call, start, batch.endRecord, (error, row) =>
      blame(error, "key of the window", row[0]),
    );
    return after(outputs, call, batch.reply);
  };
}

/** Wraps the function that a subtask calls before its first record. @param {User} function_ @returns {Wrapped} */
export function opening(function_) {
  check(function_);
  const blame = blameHere();
  return (subtask, call) =>
    awaited(
      () => function_(subtask),
      call,
      () => null,
      (error) => blame(error, "subtask", subtask),
    );
}

/**
 * Wraps a function of a record and a number, which returns one value.
 * @param {User} function_ @param {(result: any, number: number) => unknown} convert @returns {Wrapped}
 */
export function paired(function_, convert) {
  check(function_);
  const blame = blameHere();
  return (pairs, call) => {
    const start = (/** @type {any[]} */ [record, number]) =>
      after(function_(record, number), call, (result) => convert(result, number));
    return inOrder(call.thaw(pairs), call, start, same, (error, [record]) => blame(error, "record", record));
  };
}
