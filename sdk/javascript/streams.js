// Streams. The builder's calls add steps to a plan for the core.

import * as calls from "./calls.js";
import { extreme } from "./extremes.js";
import { shown } from "./failures.js";
import { checkCreated, checkedOptions } from "./options.js";
import { Plan, oneOf } from "./plan.js";
import { after, inOrder } from "./promises.js";
import { returning } from "./results.js";
import { answering } from "./sql.js";
import { thawedCopy } from "./tags.js";
import { triggering } from "./trigger-calls.js";
import { distance, milliseconds, timeMs, warnOfOverlaps } from "./windows.js";

/** @typedef {import("./calls.js").User} User */
/** @typedef {Record<string, any>} Options */

const FOLD_ADVICE = "a fold takes its initial state as a default parameter, as in fold((sum = 0, record) => …)";
const CROSSINGS = ["json", "msgpack", "text"];

/** @param {Stream} stream */
function stepOf(stream) {
  if (stream instanceof Stream) return stream.step;
  throw new TypeError("this operation needs a non-keyed stream");
}

/** @param {KeyedStream} stream */
function keyedOf(stream) {
  if (stream instanceof KeyedStream) return stream.keyed;
  throw new TypeError("the other stream needs keys: call keyBy first");
}

/** @param {import("./index.js").Duration} gap */
function gapMs(gap) {
  const found = distance(gap);
  if (found > 0 && found < 2 ** 63) return found;
  throw new TypeError(`the gap of a session has to be 1 ms or more, but is ${shown(gap)}`);
}

class Stream {
  #from;

  /** @param {Plan} plan @param {number | object} from A step, or what a step does that each reader needs for itself. */
  constructor(plan, from) {
    this.plan = plan;
    this.#from = from;
  }

  /** The step that the next operator reads. */
  get step() {
    return typeof this.#from === "number" ? this.#from : this.plan.add(this.#from);
  }

  /** @param {object} does @param {Options} [about] */
  next(does, about, hasEnd = false) {
    return new Stream(this.plan, this.plan.add(does, about, hasEnd));
  }

  /** @param {string} does @param {User} function_ @param {Options} [about] */
  #calling(does, function_, about) {
    return this.next({ [does]: { of: this.step, function: this.plan.link(function_) } }, about);
  }

  /** @param {User} function_ @param {Options} [about] */
  map(function_, about) {
    return this.#calling("map", returning(function_, "map", this.plan.values), about);
  }

  /** @param {User} function_ @param {Options} [about] */
  flatMap(function_, about) {
    return this.#calling("flatMap", function_, about);
  }

  /** @param {User} function_ @param {Options} [about] */
  filter(function_, about) {
    return this.#calling("filter", function_, about);
  }

  /** @param {User} function_ @param {Options} [options] */
  process(function_, options) {
    const { states = [], onEnd, ...about } = checkedOptions(options, this.plan.values);
    if (states?.length !== 0) {
      return new ConnectedStreams(this, "coProcess", { of: this.step }).process(function_, function_, options);
    }

    const call = calls.events({ first: function_, onEnd }, { does: "process" }, this.plan.values);
    return this.next({ process: { of: this.step, function: this.plan.register(call) } }, about, onEnd !== undefined);
  }

  /** @param {string} tag */
  sideOutput(tag) {
    return this.next({ side: { of: this.step, tag: String(tag) } });
  }

  /** @param {(Stream | KeyedStream)[]} others */
  union(...others) {
    const streams = others.map((other) => (other instanceof KeyedStream ? other.partitioned : other));
    return this.next({ union: { of: [this, ...streams].map(stepOf) } });
  }

  /** @param {Stream} other */
  connect(other) {
    return new ConnectedStreams(this, "coProcess", { of: this.step, with: stepOf(other) });
  }

  /** @param {Stream} other */
  connectBroadcast(other) {
    return new ConnectedStreams(this, "coProcess", { of: this.step, with: stepOf(other), isBroadcast: true });
  }

  rebalance() {
    return this.next({ partition: { of: this.step, how: "rebalance" } });
  }

  rescale() {
    return this.next({ partition: { of: this.step, how: "rescale" } });
  }

  broadcast() {
    return this.next({ partition: { of: this.step, how: "broadcast" } });
  }

  /** @param {User} function_ */
  partitionCustom(function_) {
    const subtask = (/** @type {any} */ found, /** @type {number} */ count) => {
      if (Number.isInteger(found) && found >= 0 && found < count) return found;
      throw new TypeError(`a partitioner has to return a whole number from 0 to ${count - 1}, but returned ${shown(found)}`);
    };
    const number = this.plan.register(calls.paired(function_, subtask));
    return new Stream(this.plan, { partitionCustom: { of: this.step, function: number } });
  }

  /** @param {string} url @param {Options} [options] */
  lookup(url, options) {
    const { records = "text", uid, name, parallelism, open, ...more } = checkedOptions(options, this.plan.values);
    const lookup = { of: this.step, records: oneOf(records, ["text", "json"]), options: { url, ...more } };
    return this.next({ lookup }, { uid, name, parallelism, open });
  }

  /** @param {string} url @param {string} table @param {string | string[]} key @param {Options} [options] */
  lookupPostgres(url, table, key, options) {
    const { uid, name, parallelism, open, ...more } = checkedOptions(options, this.plan.values);
    if (![url, table, ...[key].flat()].every((text) => typeof text === "string")) {
      throw new TypeError("lookupPostgres() takes a URL, a table and the columns of its key as strings, and then the options");
    }
    const lookup = { of: this.step, connector: "postgres-lookup", records: "json", options: { url, table, key, ...more } };
    return this.next({ lookup }, { uid, name, parallelism, open });
  }

  /** @param {User | Options} [function_] @param {Options} [options] */
  timestamps(function_, options) {
    const hasFunction = function_ !== undefined && typeof function_ !== "object";
    const given = options ?? (typeof function_ === "object" ? function_ : {});
    const { outOfOrder = 0, idleAfter, watermark, ...about } = checkedOptions(given, this.plan.values);
    const { isExact } = this.plan.values;
    const time = (/** @type {unknown} */ found) => {
      const number = found === null && isExact ? NaN : Number(found);
      if (Number.isFinite(number)) return Number.isSafeInteger(number) ? number : timeMs(number);
      throw new TypeError(`timestamps() needs milliseconds since 1970 or a Date, but got ${shown(found)}`);
    };
    const [delayMs, idleMs] = [milliseconds(outOfOrder), idleAfter === undefined ? null : milliseconds(idleAfter)];
    const number = hasFunction ? this.plan.link(/** @type {User} */ (function_), time) : null;
    if (watermark && delayMs > 0) throw new TypeError("`watermark` replaces `outOfOrder`: subtract the delay in its function");
    const marks =
      watermark && this.plan.register(calls.paired(watermark, (at) => (at === undefined || at === null ? null : timeMs(at))));
    return this.next({ timestamps: { of: this.step, function: number, delayMs, idleMs, watermark: marks } }, about);
  }

  /** @param {User} [function_] */
  keyBy(function_) {
    return new KeyedStream(this, {
      of: this.step,
      by: function_ && this.plan.link(function_, this.plan.values.key),
    });
  }

  /** @param {Options} given @param {Options} [options] */
  windowAll(given, options) {
    return new KeyedStream(this, { of: this.step, all: true }).window(given, options);
  }

  /** @param {string} component @param {Options} [options] */
  via(component, options) {
    const { function: function_ = "", config = "", records = "json", ...about } = checkedOptions(options, this.plan.values);
    return this.next(
      { via: { of: this.step, component, function: function_, config, records: oneOf(records, CROSSINGS) } },
      about,
    );
  }

  /** @param {unknown} sink @param {Options} [about] */
  write(sink, about) {
    this.plan.add({ sink: { of: this.step, ...this.plan.connector(sink, "sink") } }, about);
  }
}

class ConnectedStreams {
  /** @param {Stream} stream @param {"coProcess" | "processKeyed"} does @param {object} inputs */
  constructor(stream, does, inputs) {
    this.stream = stream;
    this.does = does;
    this.inputs = inputs;
  }

  /** @param {User} first @param {User} second @param {Options} [about] */
  map(first, second, about) {
    calls.check(first, second);
    /** @type {(function_: User) => User} */
    const emitting = (function_) => (record, context) =>
      after(function_(record), context.batch.host, (result) => context.emit(result));
    const { values } = this.stream.plan;
    return this.process(emitting(returning(first, "map", values)), emitting(returning(second, "map", values)), about);
  }

  /** @param {User} first @param {User} second @param {Options} [options] */
  process(first, second, options) {
    const { onTimer, onEnd, ttl, states = [], ...about } = checkedOptions(options, this.stream.plan.values);
    const [{ plan }, isKeyed] = [this.stream, this.does === "processKeyed"];
    calls.check(second);
    if (!isKeyed && (onTimer || ttl)) throw new TypeError("onTimer and ttl need keys: call keyBy first");
    if (!Array.isArray(states) || !states.every((state) => state?.kind)) {
      throw new TypeError("`states` has to be a list of results of states.map, states.list and the like");
    }
    for (const state of states) checkCreated(state, plan.values);

    const functions = { first, second, onTimer: onTimer ?? undefined, onEnd };
    const call = calls.events(functions, { does: this.does, states, hasTtl: ttl !== undefined }, plan.values);
    const ttlMs = ttl === undefined ? undefined : milliseconds(ttl);
    const does = { [this.does]: { ...this.inputs, function: plan.register(call), ttlMs, states } };
    return this.stream.next(does, about, onEnd !== undefined);
  }
}

class KeyedStream {
  /** @param {Stream} stream @param {{ of: number, by?: number, all?: true }} keyed */
  constructor(stream, keyed) {
    this.stream = stream;
    this.keyed = keyed;
    /** For operators that have no keys. */
    this.partitioned = new Stream(stream.plan, { byKey: { of: keyed } });
  }

  static {
    const names = /** @type {const} */ ([
      "map",
      "flatMap",
      "filter",
      "union",
      "lookup",
      "lookupPostgres",
      "timestamps",
      "via",
      "write",
    ]);
    for (const name of names) {
      /** @this {KeyedStream} @param {unknown[]} given */
      const value = function (...given) {
        return Reflect.apply(Stream.prototype[name], this.partitioned, given);
      };
      Object.defineProperty(this.prototype, name, { value, writable: true, configurable: true });
    }
  }

  /** @param {User} function_ @param {Options} [about] */
  minBy(function_, about) {
    return this.#extreme(extreme(function_, "minBy"), about);
  }

  /** @param {User} function_ @param {Options} [about] */
  maxBy(function_, about) {
    return this.#extreme(extreme(function_, "maxBy"), about);
  }

  /** @param {ReturnType<typeof extreme>} how @param {Options} [about] */
  #extreme({ fold, recordOf }, about) {
    return this.fold(fold, about).map(([, state]) => recordOf(state), { parallelism: about?.parallelism });
  }

  /** @param {User} function_ @param {Options} [about] */
  fold(function_, about) {
    const { plan } = this.stream;
    const options = checkedOptions(about, plan.values, FOLD_ADVICE);
    const call = calls.running(returning(function_, "fold", plan.values), plan.values);
    return this.stream.next({ fold: { of: this.keyed, function: plan.register(call) } }, options);
  }

  /** @param {User} function_ @param {Options} [options] */
  process(function_, options) {
    return new ConnectedStreams(this.stream, "processKeyed", { of: this.keyed }).process(function_, function_, options);
  }

  /** @param {KeyedStream} other */
  connect(other) {
    return new ConnectedStreams(this.stream, "processKeyed", { of: this.keyed, with: keyedOf(other) });
  }

  /** @param {Stream} other */
  connectBroadcast(other) {
    return new ConnectedStreams(this.stream, "processKeyed", { of: this.keyed, broadcast: stepOf(other) });
  }

  /** @param {Options} given @param {Options} [options] */
  window(given, options) {
    let { lateness = 0, late, trigger = given?.trigger } = checkedOptions(options, this.stream.plan.values);
    checkCreated(given, this.stream.plan.values);
    checkCreated(trigger, this.stream.plan.values);

    const kind = ["endOfInput", "tumbling", "sliding", "session", "count"].find((name) => given?.[name]);
    if (!kind) throw new TypeError(`window() needs windows such as windows.tumbling("1 min"), but got ${shown(given)}`);
    if (trigger && !trigger.fires)
      throw new TypeError("a trigger has to come from triggers.count, triggers.every or triggers.custom");
    const [{ plan }, windows, latenessMs] = [this.stream, { ...given[kind] }, milliseconds(lateness)];
    if (kind === "count" && (trigger || latenessMs > 0 || late)) {
      throw new TypeError("sliding count windows cannot have a trigger, a lateness or late records");
    }
    if (windows.gap) windows.gap = plan.register(calls.each(windows.gap, gapMs));
    if ("own" in (trigger?.fires ?? {})) {
      trigger = { ...trigger, fires: { own: plan.register(triggering(trigger.fires.own, plan.values, kind === "session")) } };
    }
    return new WindowedStream(this, { windows: { [kind]: windows }, latenessMs, late, trigger });
  }

  /** @param {KeyedStream} other @param {any[]} between @param {User} function_ @param {Options} [options] */
  intervalJoin(other, [earliest, latest], function_, options) {
    const { late, ...about } = checkedOptions(options, this.stream.plan.values);
    calls.check(function_);
    const { plan } = this.stream;
    const join = returning(function_, "join", plan.values);
    const call = calls.each((pair) => join(pair[0], pair[1]), plan.values.record);
    const spans = { fromMs: distance(earliest, Math.ceil), toMs: distance(latest, Math.floor) };
    return this.stream.next(
      { intervalJoin: { of: this.keyed, with: keyedOf(other), ...spans, late, function: plan.register(call) } },
      about,
    );
  }
}

class WindowedStream {
  /** @param {KeyedStream} keyed @param {Options} how */
  constructor(keyed, how) {
    this.keyed = keyed;
    this.how = how;
  }

  /**
   * @param {"window" | "coGroup"} does
   * @param {object} more The fields that only this kind of step has.
   * @param {calls.Wrapped} call
   * @param {Options} [about]
   */
  #ended(does, more, call, about) {
    const { keyed, stream } = this.keyed;
    return stream.next({ [does]: { of: keyed, ...this.how, ...more, function: stream.plan.register(call) } }, about);
  }

  /** @param {User} function_ @param {Options} [options] */
  fold(function_, options) {
    const { values } = this.keyed.stream.plan;
    const fold = returning(function_, "fold", values);
    const checked = checkedOptions(options, values, FOLD_ADVICE);
    if (!checked?.merge) warnOfOverlaps(this.how.windows, checked?.name ?? checked?.uid);
    return this.#folded(fold, checked);
  }

  /** @param {User} function_ @param {Options} [about] */
  minBy(function_, about) {
    return this.#extreme(extreme(function_, "minBy"), about);
  }

  /** @param {User} function_ @param {Options} [about] */
  maxBy(function_, about) {
    return this.#extreme(extreme(function_, "maxBy"), about);
  }

  /** @param {ReturnType<typeof extreme>} how @param {Options} [about] */
  #extreme({ fold, merge, recordOf }, about) {
    const options = checkedOptions(about, this.keyed.stream.plan.values);
    // Merged slides would not tell which of equal records was the first.
    return this.#folded(fold, { ...options, merge: "sliding" in this.how.windows ? undefined : merge }, recordOf);
  }

  /** @param {User} function_ @param {Options} [options] @param {User} [part] Returns what is emitted of a state. */
  #folded(function_, { merge, ...about } = {}, part = undefined) {
    const { plan } = this.keyed.stream;
    const fold = calls.folding(function_, plan.values);
    const more = {
      fold: plan.register(calls.stored(fold, plan.values)),
      merge: merge && plan.register(calls.stored(calls.merging(returning(merge, "merge", plan.values), fold), plan.values)),
    };
    return this.#ended("window", more, calls.folded(fold, plan.values, part), about);
  }

  /** @param {User} function_ @param {Options} [about] */
  process(function_, about) {
    calls.check(function_);
    /** @type {User} */
    const finish = (key, _, records, context, window) => function_(key, records, context, window);
    return this.#ended("window", {}, calls.ended(finish, this.keyed.stream.plan.values, function_), about);
  }

  /** @param {KeyedStream} other @param {User} function_ @param {Options} [about] */
  join(other, function_, about) {
    calls.check(function_);
    const join = returning(function_, "join", this.keyed.stream.plan.values);
    /** @type {(key: unknown, first: unknown[], second: unknown[], context: import("./contexts.js").Context) => unknown} */
    const pairs = (_, first, second, context) => {
      const all = first.flatMap((one) => second.map((another) => [one, another]));
      return inOrder(
        all,
        context.batch.host,
        // A record is in several pairs, and the function may change it.
        (pair) => join(thawedCopy(pair[0]), thawedCopy(pair[1])),
        (result) => context.emit(result),
        (error) => error,
      );
    };
    return this.#coGrouped(other, calls.ended(pairs, this.keyed.stream.plan.values, function_, true), about);
  }

  /** @param {KeyedStream} other @param {User} function_ @param {Options} [about] */
  coGroup(other, function_, about) {
    calls.check(function_);
    return this.#coGrouped(other, calls.ended(function_, this.keyed.stream.plan.values), about);
  }

  /** @param {KeyedStream} other @param {calls.Wrapped} call @param {Options} [about] */
  #coGrouped(other, call, about) {
    if (this.how.trigger || this.how.windows.count) throw new TypeError("the windows of a join cannot have a trigger or a count");
    if (this.keyed.keyed.all) throw new TypeError("a join needs keys: call keyBy and window instead of windowAll");
    return this.#ended("coGroup", { with: keyedOf(other) }, call, about);
  }
}

/** The entry point for building an application. */
export class Environment {
  /** @param {number} parallelism @param {import("./values.js").Values} values */
  constructor(parallelism, values) {
    this.plan = new Plan(values);
    this.parallelism = parallelism;
    /** @type {object[]} */
    this.operators = [];
  }

  /** @param {string} name */
  name(name) {
    this.plan.name = String(name);
  }

  /** @param {unknown} source @param {Options} [about] */
  read(source, about) {
    return new Stream(this.plan, this.plan.add({ source: this.plan.connector(source, "source") }, about));
  }

  /** @param {string} name @param {(records: Stream) => Stream} build @param {Options} [options] */
  operator(name, build, options) {
    const { records = "json" } = checkedOptions(options, this.plan.values);
    const plan = new Plan(this.plan.values, this.plan);
    // Step 0 stands for the incoming records.
    plan.steps.push({});
    const output = stepOf(build(new Stream(plan, 0)));
    this.operators.push({ name, records: oneOf(records, CROSSINGS), steps: plan.steps.slice(1), output });
  }

  /** @param {string} name @param {User} function_ */
  scalarFunction(name, function_) {
    const answer = answering(name, function_, this.plan.values.edition);
    this.operators.push({ name, sqlFunction: this.plan.register(answer) });
  }

  /** @param {string} name @param {User} function_ */
  tableFunction(name, function_) {
    this.scalarFunction(name, function_);
  }
}
