// Runs consecutive maps, filters, timestamp functions and a key selector in one call (`sdk/core/PROTOCOL.md`).
//
// Each record passes through all steps before the next one starts. If `values.isShared`, the steps pass live objects to each
// other. Otherwise they pass frozen values, from which each function gets its own copy.

import { Verbatim } from "./checks.js";
import { encodeLines } from "./codec.js";
import { mayChangeRecord } from "./effects.js";
import { Failure, blameHere } from "./failures.js";
import { SAMPLED_RECORDS, fail, fingerprint, warnOnce } from "./observing.js";
import { after, drain, forEach } from "./promises.js";
import { checkGeneratorResult, iteratorOf, reporter, titleOf } from "./results.js";
import { SharedRecordCheck } from "./shared-records.js";
import { thaw, thawedCopy } from "./tags.js";

/** @typedef {import("./values.js").Values} Values */
/** @typedef {import("./calls.js").Call} Call */
/** @typedef {"map" | "flatMap" | "filter" | "timestamps" | "key"} Kind */
/** @typedef {{ steps: [Kind, number][], checks: boolean }} Request */
/** @typedef {(record: any) => Promise<unknown> | void} Pass Runs the remaining steps. Only in Node.js is there a promise. */
/** @typedef {(error: unknown, record: unknown) => Failure} Blamed */

/**
 * Records that an operator has emitted, as columns.
 * @typedef {object} Emitted
 * @property {unknown[]} records
 * @property {number[]} from The index of the event or window that caused each.
 * @property {(number | undefined)[]} times Has gaps where a record keeps the timestamp of its cause.
 * @property {boolean} [areLive] Whether the records are not frozen.
 */

const READERS = { filter: "a filter", timestamps: "a timestamp function", key: "a key selector" };

const { isArray } = Array;
const { isSafeInteger } = Number;

/** A user function that is called only as a step of a chain. */
export class Link {
  blame = blameHere();
  /** The number of calls that are still checked on a cluster. */
  samplesLeft = SAMPLED_RECORDS;
  warn = warnOnce();
  /** @type {boolean | undefined} */
  #mayChangeRecord;

  /**
   * @param {import("./calls.js").User} function_ @param {number} edition
   * @param {(result: unknown) => any} [convert] Validates a timestamp or freezes a key.
   */
  constructor(function_, edition, convert = (result) => result) {
    this.function = function_;
    this.convert = convert;
    this.report = reporter(edition, titleOf(function_, "flatMap"));
  }

  get mayChangeRecord() {
    return (this.#mayChangeRecord ??= mayChangeRecord(this.function));
  }
}

/** A failure that names its step, so that the steps before it let it pass. */
class StepFailure extends Failure {}

/**
 * Returns the chain of a call. Chains are reused, because a call may have only one event. The plan bounds their number.
 * @param {Request} request @param {Values} values @param {Call} call
 * @param {boolean} isEmitted Whether the records come from an operator, so that the bridge lacks their text.
 */
export function chainOf(request, values, call, isEmitted = true) {
  const { steps } = request;
  let id = (isEmitted ? "emitted" : "received") + request.checks;
  for (let at = 0; at < steps.length; at++) id += " " + steps[at][1];

  let chain = call.chains.get(id);
  if (!chain) {
    chain = new Chain(request, values, call, isEmitted);
    call.chains.set(id, chain);
  }
  chain.call = call;
  return chain;
}

/** A list of steps, and the columns of the reply that they are producing. It is not used again after a failure. */
export class Chain {
  /** @type {unknown[]} */
  records = [];
  /** @type {number[]} */
  times = [];
  /** @type {unknown[]} */
  keys = [];
  latest = -Infinity;
  /** The reply's column `from`. @type {number[]} */
  causes = [];
  /** The cause of the record that is passing through. */
  from = 0;
  /** Its timestamp, unless it is that of its cause. @type {number | undefined} */
  time;
  /** Its frozen form, if an operator has emitted it and no step replaces it. @type {unknown} */
  frozen;
  /** Its JSON before the first step, if it is from the bridge and the chain looks for changes. @type {string | undefined} */
  #received;
  /** The records of `runEarly`, if they are waiting for an async step in Node.js. @type {Promise<unknown> | void} */
  #pending = undefined;
  /** Their failure, which the emitting function may have caught. @type {unknown} */
  #failure;

  /** @param {Request} request @param {Values} values @param {Call} call @param {boolean} isEmitted */
  constructor({ steps, checks }, values, call, isEmitted) {
    this.steps = steps;
    this.checks = checks && values.isShared;
    this.values = values;
    this.call = call;
    this.replacesRecords = steps.some(([kind]) => kind === "map" || kind === "flatMap");
    /** Whether an operator may skip freezing a record that nothing else refers to. */
    this.acceptsLive = values.isShared && steps.length > 0;
    this.sharing = this.checks ? new SharedRecordCheck(steps.map(([kind]) => kind)) : undefined;
    this.first = this.#compose(isEmitted);
  }

  /** Runs the steps on records from the bridge, and returns the reply. @param {unknown[]} records */
  run(records) {
    this.sharing?.resume();
    return this.#runReceived(this.values.isShared ? this.call.thaw(records) : records, 0);
  }

  /** @param {unknown[]} records @param {number} at @returns {Verbatim | Promise<Verbatim>} */
  #runReceived(records, at) {
    const { first } = this;
    for (const count = records.length; at < count; at++) {
      this.from = at;
      const pending = first(records[at]);
      if (pending) return pending.then(() => this.#runReceived(records, at + 1));
    }
    this.sharing?.pause();
    return this.#takeReply({});
  }

  /**
   * Runs the steps on an operator's output, and returns the reply.
   * @param {Emitted} emitted @param {Record<string, unknown>} fields The operator's own fields of the reply.
   * @returns {Verbatim | Promise<Verbatim>}
   */
  runEmitted(emitted, fields) {
    if (this.steps.length === 0) {
      fields.from = emitted.from;
      fields.times = emitted.times;
      return new Verbatim(encodeLines(fields, emitted.records));
    }

    this.runEarly(emitted);
    return this.#pending ? this.#pending.then(() => this.#takeReply(fields)) : this.#takeReply(fields);
  }

  /** Runs the steps on a part of an operator's output. @param {Emitted} emitted */
  runEarly(emitted) {
    if (this.#failure) throw this.#failure;

    try {
      this.#pending = this.#pending ? this.#pending.then(() => this.#passAll(emitted, 0)) : this.#passAll(emitted, 0);
    } catch (error) {
      this.#failure = error;
      throw error;
    }
    // `runEmitted` reports a rejection.
    if (this.#pending) this.#pending.catch(() => {});
  }

  /** @param {Emitted} emitted @param {number} at @returns {Promise<unknown> | void} */
  #passAll(emitted, at) {
    const { records, from, times, areLive } = emitted;
    const { first } = this;
    const hasTimes = times.length > 0;
    const mustThaw = this.values.isShared && !areLive;
    const read = this.replacesRecords ? thaw : thawedCopy;
    if (at === 0) this.sharing?.resume();

    for (const count = records.length; at < count; at++) {
      const record = records[at];
      this.from = from[at];
      this.frozen = areLive ? undefined : record;
      this.time = hasTimes ? times[at] : undefined;
      const pending = first(mustThaw ? read(record) : record);
      if (pending) return pending.then(this.#passAll.bind(this, emitted, at + 1));
    }
    this.sharing?.pause();
  }

  /** @param {Record<string, unknown>} fields */
  #takeReply(fields) {
    const { causes, records, times, keys } = this;
    fields.from = causes;
    fields.times = times;
    fields.keys = keys;
    if (this.latest !== -Infinity) fields.latest = this.latest;
    const reply = new Verbatim(encodeLines(fields, records));

    causes.length = records.length = times.length = keys.length = 0;
    this.time = this.frozen = this.#pending = undefined;
    this.latest = -Infinity;
    return reply;
  }

  /** @param {boolean} isEmitted @returns {Pass} */
  #compose(isEmitted) {
    let next = this.#end(isEmitted);
    let looksForChanges = false;

    for (let at = this.steps.length - 1; at >= 0; at--) {
      if (this.sharing) next = this.sharing.tracking(at + 1, next);
      const [kind, number] = this.steps[at];
      const link = /** @type {Link} */ (this.call.functions[number]);
      const isLast = at === this.steps.length - 1;
      /** @type {Blamed} */
      const blamed = (error, record) =>
        error instanceof StepFailure ? error : new StepFailure(`@${at} ${link.blame(error, "record", record).text}`);

      if (kind === "map") {
        next = this.#replacing(link, blamed, this.#handOver(at, next));
      } else if (kind === "flatMap") {
        next = this.#replacing(link, blamed, this.#spreading(link, this.#handOver(at, next), isLast));
      } else if (!this.values.isShared || !link.mayChangeRecord) {
        next = this.#reading(kind, link, blamed, next, isLast && !isEmitted && !this.replacesRecords);
      } else if (kind === "key") {
        next = this.#selectingAfter(next, link, blamed);
      } else {
        // Without a map or flatMap, each record would leave the chain in the form in which it came.
        if (!this.replacesRecords && !looksForChanges) {
          next = this.#keepingChanges(blamed, next, isEmitted);
          looksForChanges = true;
        }
        next = this.#reading(kind, link, blamed, next, false);
      }
    }
    return looksForChanges && !isEmitted ? this.#remembering(next) : next;
  }

  /**
   * Adds a record to the reply before a key selector can change it, since the bridge also calls selectors on their own.
   * @param {Pass} end @param {Link} link @param {Blamed} blamed @returns {Pass}
   */
  #selectingAfter(end, link, blamed) {
    const select = this.#reading("key", link, blamed, () => {}, false);
    return (record) => {
      end(record);
      return select(record);
    };
  }

  /** @param {Pass} next @returns {Pass} */
  #remembering(next) {
    const freeze = this.values.record;
    return (record) => {
      this.#received = typeof record === "object" ? JSON.stringify(freeze(record)) : undefined;
      return next(record);
    };
  }

  /**
   * Follows the last step that may change a record, and makes the reply have the changed one.
   * @param {Blamed} blamed @param {Pass} next @param {boolean} isEmitted @returns {Pass}
   */
  #keepingChanges(blamed, next, isEmitted) {
    const { causes, records } = this;
    const freeze = this.values.record;

    return (record) => {
      if (typeof record !== "object") return next(record);

      let frozen;
      try {
        frozen = freeze(record);
      } catch (error) {
        throw blamed(error, record);
      }

      if (isEmitted) {
        this.frozen = frozen;
      } else if (JSON.stringify(frozen) !== this.#received) {
        // For `null`, the bridge passes on its own text of the record.
        while (records.length < causes.length) records.push(null);
        records.push(frozen);
      }
      return next(record);
    };
  }

  /** Adds a record to the reply. @param {boolean} isEmitted @returns {Pass} */
  #end(isEmitted) {
    const { causes, records, times, replacesRecords } = this;
    const { isShared, record: freeze } = this.values;

    return (record) => {
      if (this.time !== undefined) times[causes.length] = this.time;
      causes.push(this.from);
      if (replacesRecords) records.push(isShared && typeof record !== "string" ? freeze(record) : record);
      else if (isEmitted) records.push(this.frozen ?? freeze(record));
    };
  }

  /** Passes on a record that a function has made. @param {number} at @param {Pass} next @returns {Pass} */
  #handOver(at, next) {
    const { isShared, record: freeze } = this.values;
    if (!isShared) return (record) => next(typeof record === "string" ? record : freeze(record));
    return this.sharing ? this.sharing.emitting(at, next) : next;
  }

  /**
   * Passes on each record of a flatMap's result.
   * @param {Link} link @param {Pass} next @param {boolean} isLast @returns {Pass}
   */
  #spreading({ report }, next, isLast) {
    const { causes, records } = this;
    const freeze = this.values.record;
    const ended = (/** @type {unknown} */ result) => checkGeneratorResult(result, report);

    return (result) => {
      if (!isArray(result)) {
        if (result === undefined || result === null) return undefined;
        return drain(iteratorOf(result, report), this.call, next, ended);
      }
      if (!isLast || this.checks || this.time !== undefined) return forEach(result, next);

      // A function call for each item would cost more than all the other work on a short string.
      const { from } = this;
      for (let at = 0, count = result.length, end = records.length; at < count; at++, end++) {
        const record = result[at];
        records[end] = typeof record === "string" ? record : freeze(record);
        causes[end] = from;
      }
      return undefined;
    };
  }

  /**
   * A map or flatMap. It is also blamed if its result cannot be frozen.
   * @param {Link} link @param {Blamed} blamed @param {Pass} next
   */
  #replacing({ function: function_ }, blamed, next) {
    const { isShared } = this.values;
    /** @param {Promise<unknown>} pending @param {unknown} record */
    const blamedLater = (pending, record) => pending.catch((error) => Promise.reject(blamed(error, record)));

    return (/** @type {unknown} */ record) => {
      try {
        if (!isShared && typeof record === "object") record = thaw(record);
        const result = function_(record);
        const isAsync = typeof result === "object" && typeof result?.then === "function";
        const pending = isAsync ? after(result, this.call, next) : next(result);
        return pending && blamedLater(pending, record);
      } catch (error) {
        throw blamed(error, record);
      }
    };
  }

  /**
   * A step that leaves its record as it is.
   * @param {keyof typeof READERS} kind @param {Link} link @param {Blamed} blamed @param {Pass} next
   * @param {boolean} isLastUse Whether nothing needs the record afterwards. @returns {Pass}
   */
  #reading(kind, link, blamed, next, isLastUse) {
    const { isShared } = this.values;
    /** @type {import("./calls.js").User} */
    let function_ = isShared ? this.#unchanging(READERS[kind], link, () => (function_ = link.function)) : link.function;
    const accept = this.#accepting(kind, link);
    const [isFilter, isKey] = [kind === "filter", kind === "key"];
    const { keys } = this;

    /** @param {unknown} promise @param {unknown} given @param {unknown} record */
    const resumed = (promise, given, record) =>
      Promise.resolve(promise)
        .then(accept)
        .then(
          (isKept) => isKept && next(record),
          (error) => Promise.reject(blamed(error, given)),
        );

    return (record) => {
      let given = record;
      try {
        if (!isShared && typeof record === "object") given = isLastUse ? thaw(record) : thawedCopy(record);

        let result = function_(given);
        if (typeof result === "object" && typeof result?.then === "function") {
          if (!this.call.wait) return resumed(result, given, record);
          result = this.call.wait(result);
        }

        // The usual results skip a call, which is expensive in QuickJS.
        if (isKey && typeof result === "string") keys.push(result);
        else if (isFilter ? !result : !accept(result)) return undefined;
      } catch (error) {
        throw blamed(error, given);
      }
      return next(record);
    };
  }

  /**
   * Returns a function that records a step's result, and returns whether the record continues.
   * @param {keyof typeof READERS} kind @param {Link} link @returns {(result: unknown) => boolean}
   */
  #accepting(kind, { convert }) {
    const { keys } = this;
    if (kind === "filter") return Boolean;

    if (kind === "key") {
      return (key) => {
        keys.push(convert(key));
        return true;
      };
    }

    return (result) => {
      /** @type {number} */
      const time = isSafeInteger(result) ? result : convert(result);
      if (time > this.latest) this.latest = time;
      this.time = time;
      return true;
    };
  }

  /**
   * Makes a function fail a test if it changes its record. On a cluster, its first calls may cause a warning.
   * @param {string} role @param {Link} link @param {() => void} stopChecking
   */
  #unchanging(role, link, stopChecking) {
    const { function: function_ } = link;
    const complain = this.checks ? fail : link.warn;

    return (/** @type {unknown} */ record) => {
      if (!this.checks && --link.samplesLeft <= 0) stopChecking();

      const before = fingerprint(record);
      return after(function_(record), this.call, (result) => {
        if (fingerprint(record) !== before) complain(`${role} must not change its record; change it in a map instead`);
        return result;
      });
    };
  }
}
