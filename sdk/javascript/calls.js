// Wraps the application's functions, so that each handles many records in one call. `sdk/core/PROTOCOL.md` and
// `sdk/core/src/functions.rs` describe the inputs and outputs. A wrapper returns frozen values, or a promise of them.

import { chainOf } from "./chains.js";
import { Batch, Context, KeyedContext } from "./contexts.js";
import { Entries, keyOf } from "./entries.js";
import { blameHere, shown } from "./failures.js";
import { NamedStates } from "./named-states.js";
import { after, awaited, inOrder, isPromise } from "./promises.js";
import { resultCheck } from "./results.js";
import { IdleStateCheck, checkedFold, checkedHandlers } from "./shared-states.js";
import { ListCheck } from "./states.js";
import { thawState } from "./tags.js";

/** @typedef {import("./values.js").Values} Values */
/** @typedef {(Wrapped | import("./chains.js").Link)[]} Functions Those of a plan, by their numbers. */
/**
 * What lasts from one call to the next.
 * @typedef {object} Instance
 * @property {Functions} functions
 * @property {Map<string, import("./chains.js").Chain>} chains
 * @property {Map<number, Entries>} caches
 */
/** @typedef {{ text(): string, hasTags: boolean, thaw(parsed: any): any }} Input */
/** @typedef {import("./promises.js").Host & Instance & Input} Call */
/** @typedef {(input: any, call: Call) => unknown} Wrapped */
/** @typedef {(...given: any[]) => any} User */

/** @param {unknown[]} functions */
export function check(...functions) {
  for (const given of functions) {
    if (typeof given !== "function") throw new TypeError(`an operator needs a function, but got ${shown(given)}`);
  }
}

/** @param {any} value */
const same = (value) => value;

const nothing = () => {};

/** @param {unknown} cause */
const isTimer = (cause) => cause === "event" || cause === "processing";

/** Returns a state that the core has sent. @param {unknown} state @param {Call} call */
export function stateOf(state, call) {
  if (state === null) return undefined;
  return call.hasTags ? thawState(state) : state;
}

/** Wraps a function that returns one value for each record. @param {User} function_ @param {User} freeze @returns {Wrapped} */
export function each(function_, freeze) {
  check(function_);
  const blame = blameHere();
  return (records, call) =>
    inOrder(call.thaw(records), call, function_, freeze, (error, record) => blame(error, "record", record));
}

/**
 * @typedef {object} Operator
 * @property {"process" | "coProcess" | "processKeyed"} does
 * @property {import("./states.js").State[]} [states]
 * @property {boolean} [hasTtl]
 */

/**
 * Wraps the functions of an operator that has a context.
 * @param {{ first: User, second?: User, onTimer?: User, onEnd?: User }} functions
 * @param {Operator} operator @param {Values} values @returns {Wrapped}
 */
export function events({ first, second = first, onTimer = nothing, onEnd = nothing }, operator, values) {
  check(first, second, onTimer, onEnd);
  const { does, states = [], hasTtl = false } = operator;
  const { edition, isShared } = values;
  const blame = blameHere();
  const ContextClass = does === "process" ? Context : KeyedContext;
  const [ofFirst, ofSecond, ofTimer, ofEnd] = [first, second, onTimer, onEnd].map((given) => resultCheck(given, edition));
  /** By the cause of an event. @type {Record<string, (result: unknown) => void>} */
  const resultChecks = { first: ofFirst, second: ofSecond, broadcast: ofSecond, event: ofTimer, processing: ofTimer, end: ofEnd };
  const [onFirst, onSecond] = checkedHandlers([first, second], values);
  const idleCheck = new IdleStateCheck(Boolean(values.findsSharing));
  const listCheck = edition >= 2027 ? new ListCheck() : undefined;

  return (given, call) => {
    const chain = chainOf(given, values, call);
    const entries = call.caches.get(given.cache) ?? new Entries(values, blame);
    call.caches.set(given.cache, entries);
    entries.append(given.keys, call.hasTags, states.length > 0);
    const { list, used } = entries;
    const sharingCheck = isShared && idleCheck.eventsLeft > 0 ? idleCheck : undefined;
    if (given.checks) listCheck?.stopSampling();

    const batch = new Batch(values, call, chain);
    batch.listCheck = listCheck;
    batch.watermark = given.watermark === "end" ? Infinity : given.watermark;
    batch.now = given.now;
    if (states.length > 0) {
      // Operators without a cache of their own share the number 0.
      batch.named = given.cache ? (entries.named ??= new NamedStates(states, values)) : new NamedStates(states, values);
      batch.named.beginCall(given, call, list, () => batch.index + 1);
    }

    /** @type {any[][]} */
    const rows = call.thaw(given.events);
    /** @type {string | undefined} */
    let cause;
    /** @type {unknown} */
    let stateBefore;
    /** @type {string | undefined} */
    let snapshot;

    const start = (/** @type {any[]} */ event) => {
      const entry = event[0] === null ? undefined : list[event[0]];
      cause = event.length > 3 ? event[3] : undefined;
      stateBefore = entry?.state;
      if (hasTtl) snapshot = entry && used[event[0]] ? entries.snapshot(entry) : undefined;
      batch.place = event[0];
      batch.entry = entry;
      batch.usesState = false;
      batch.isBroadcast = cause === "broadcast";
      if (sharingCheck && entry) sharingCheck.beforeEvent(entry);

      const context = new ContextClass(batch, event[2]);
      if (cause === undefined) return onFirst(event[1], context);
      if (cause === "end") return onEnd(context);
      if (cause !== "event" && cause !== "processing") return onSecond(event[1], context);

      batch.firing = /** @type {Batch["firing"]} */ (event);
      return onTimer(context, cause);
    };

    const finish = (/** @type {unknown} */ result) => {
      if (result !== undefined) resultChecks[cause ?? "first"](result);
      batch.endRecord();
      if (batch.firing && rows[batch.index]?.[2] >= batch.stopAt) rows.length = batch.handled = batch.index;

      const entry = batch.entry;
      if (!entry || !batch.usesState) return;
      used[batch.place] = 1;
      if (snapshot !== undefined && snapshot !== entries.snapshot(entry)) entry.isWritten = true;
      if (!isShared || entry.state !== stateBefore) entries.settle(batch.place, stateBefore);
      if (sharingCheck) sharingCheck.afterEvent(entry);
    };

    const blamed = (/** @type {unknown} */ error, /** @type {any[]} */ event) => {
      if (cause !== "end" && !isTimer(cause)) return blame(error, "record", event[1]);
      if (!batch.entry) return blame(error, "call", "onEnd");
      return blame(error, cause === "end" ? "key" : "key of the timer", keyOf(batch.entry));
    };

    return after(inOrder(rows, call, start, finish, blamed), call, () => {
      batch.named?.endCall(given.save);
      if (does !== "processKeyed") return batch.reply();
      if (chain.checks) entries.checkStates(given.events);
      return batch.reply(entries.endCall(given.save, given.keep));
    });
  };
}

/** Wraps a fold that emits its state after every record. @param {User} function_ @param {Values} values @returns {Wrapped} */
export function running(function_, values) {
  check(function_);
  const fold = checkedFold(function_, values);
  const blame = blameHere();
  const blamed = (/** @type {unknown} */ error, /** @type {unknown} */ record) => blame(error, "record", record);
  return (groups, call) => {
    /** @type {unknown} */
    let state;
    const start = (/** @type {unknown} */ record) => fold(state, record);
    const finish = (/** @type {unknown} */ result) => {
      if (typeof result === "string" || (typeof result === "number" && result > 0 && result < Infinity)) return (state = result);
      if (!values.isShared || result !== state || !result) state = values.kept(result, state);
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
export function folding(function_, values) {
  check(function_);
  const fold = checkedFold(function_, values);
  const { isExact, isShared, kept: keep } = values;
  const blame = blameHere();
  /** @param {any} state @param {unknown[]} records @param {Call} call @param {number} at @returns {any} */
  const from = (state, records, call, at) => {
    try {
      for (const count = records.length; at < count; at++) {
        const previous = state;
        state = fold(previous, records[at]);
        if (isShared && state === previous) continue;
        if (isExact ? typeof state !== "object" : typeof state === "number" && state > 0 && state < 1e308) continue;
        if (isPromise(state)) {
          if (!call.wait) return resumed(state, previous, records, call, at);
          state = call.wait(state);
        }
        if (!isShared || state !== previous) state = keep(state, previous, true);
      }
    } catch (error) {
      throw blame(error, "record", records[at]);
    }
    return state;
  };
  /** @param {unknown} promise @param {unknown} previous @param {unknown[]} records @param {Call} call @param {number} at */
  const resumed = (promise, previous, records, call, at) =>
    Promise.resolve(promise)
      .then((state) => (isShared && state === previous ? state : keep(state, previous, true)))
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
  return (given, call) => {
    const { windows } = given;
    const chain = chainOf(given, values, call);
    const isLive = chain.acceptsLive;

    /** @type {any[]} */
    let row;
    const start = (/** @type {any[]} */ next) => {
      row = next;
      return fold([row[2], row[3]], call);
    };
    const finish = (/** @type {unknown} */ state) => {
      if (part) return isLive ? part(state) : values.record(part(state));
      if (isLive) return [call.thaw(row[0]), state, windowOf(row[1])];
      // The key is still frozen.
      return [row[0], values.record(state), windowOf(row[1])];
    };

    const results = inOrder(windows, call, start, finish, (error) => blame(error, "key of the window", call.thaw(row[0])));
    const from = Array.from(windows.keys());
    return after(results, call, (records) => chain.runEmitted({ from, records, times: [], areLive: isLive }, {}));
  };
}

/**
 * Wraps a function of a window's key, its two contents, a context and the window.
 * @param {User} function_ @param {Values} values @param {User} [user] The user's function, if `function_` only adapts it.
 * @param {boolean} [takesFrozen] Whether the function thaws the contents itself. @returns {Wrapped}
 */
export function ended(function_, values, user = function_, takesFrozen = false) {
  const blame = blameHere();
  const checkResult = resultCheck(user, values.edition);
  return (given, call) => {
    const batch = new Batch(values, call, chainOf(given, values, call));

    const start = (/** @type {any[]} */ row) => function_(row[0], row[2], row[3], new Context(batch, null), windowOf(row[1]));
    const finish = (/** @type {unknown} */ result) => {
      if (result !== undefined) checkResult(result);
      batch.endRecord();
    };

    const withThawedKey = (/** @type {any[]} */ row) => row.with(0, call.thaw(row[0]));
    const rows = takesFrozen ? given.windows.map(withThawedKey) : call.thaw(given.windows);
    const done = inOrder(rows, call, start, finish, (error, row) => blame(error, "key of the window", row[0]));
    return after(done, call, () => batch.reply());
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
