// Streams. The builder's calls add steps to a plan for the core.

import { Context, KeyedContext } from "./contexts.js";
import { distance, milliseconds } from "./windows.js";

/**
 * Calls a function with each record and nothing else: `map` would pass the record's index, too.
 * @param {any[]} records @param {(record: any) => unknown} function_
 */
const each = (records, function_) => records.map((record) => function_(record));

/** @param {any} found The result of `flatMap`'s function. @returns {unknown[]} */
function listOf(found) {
  if (found === null || found === undefined) return [];
  if (typeof found === "object" && Symbol.iterator in found) return [...found];
  throw new TypeError(`flatMap's function has to return a list, but returned ${JSON.stringify(found)}`);
}

/** The result of a builder: steps for the core, which refer to the functions by their numbers. */
class Plan {
  /** @type {object[]} */
  steps = [];
  /** @type {string | undefined} */
  name;

  /** @param {((input: any) => unknown)[]} functions `sdk/core/src/functions.rs` describes their inputs. */
  constructor(functions) {
    this.functions = functions;
  }

  /** @param {(input: any) => unknown} function_ */
  register(function_) {
    return this.functions.push(function_) - 1;
  }

  /** @param {object} does @param {any} [about] */
  add(does, { uid, name, parallelism } = /** @type {any} */ ({})) {
    this.steps.push({ does, uid, name, parallelism });
    return this.steps.length - 1;
  }
}

class Stream {
  /** @param {Plan} plan @param {number} step */
  constructor(plan, step) {
    this.plan = plan;
    this.step = step;
  }

  /** @param {object} does @param {any} about */
  next(does, about) {
    return new Stream(this.plan, this.plan.add(does, about));
  }

  /** @param {(record: any) => unknown} function_ @param {any} [about] */
  map(function_, about) {
    const call = (/** @type {any[]} */ records) => each(records, (record) => function_(record) ?? null);
    return this.next({ map: { of: this.step, function: this.plan.register(call) } }, about);
  }

  /** @param {(record: any) => unknown} function_ @param {any} [about] */
  flatMap(function_, about) {
    const call = (/** @type {any[]} */ records) => each(records, (record) => listOf(function_(record)));
    return this.next({ flatMap: { of: this.step, function: this.plan.register(call) } }, about);
  }

  /** @param {(record: any) => unknown} function_ @param {any} [about] */
  filter(function_, about) {
    const call = (/** @type {any[]} */ records) => each(records, (record) => Boolean(function_(record)));
    return this.next({ filter: { of: this.step, function: this.plan.register(call) } }, about);
  }

  /** @param {(record: any, context: Context) => void} function_ @param {any} [about] */
  process(function_, about) {
    const call = (/** @type {[any, number | null][]} */ records) => {
      const context = new Context();
      const outputs = records.map(([record, timestamp]) => {
        context.timestamp = timestamp;
        function_(record, context);
        return context.takeOutputs();
      });
      return { outputs, accumulated: context.accumulated };
    };
    return this.next({ process: { of: this.step, function: this.plan.register(call) } }, about);
  }

  /** @param {string} tag */
  sideOutput(tag) {
    return this.next({ side: { of: this.step, tag } }, undefined);
  }

  /** @param {Stream[]} others */
  union(...others) {
    return this.next({ union: { of: [this, ...others].map(({ step }) => step) } }, undefined);
  }

  /** @param {(record: any) => number | Date} function_ @param {any} [options] */
  timestamps(function_, { outOfOrder = 0, idleAfter, ...about } = /** @type {any} */ ({})) {
    const time = (/** @type {any} */ record) => {
      const found = Number(function_(record));
      if (Number.isSafeInteger(found)) return found;
      throw new TypeError(`timestamps() needs milliseconds since 1970 or a Date, but got ${found}`);
    };
    const [delayMs, idleMs] = [milliseconds(outOfOrder), idleAfter === undefined ? null : milliseconds(idleAfter)];
    const call = (/** @type {any[]} */ records) => each(records, time);
    return this.next({ timestamps: { of: this.step, function: this.plan.register(call), delayMs, idleMs } }, about);
  }

  /** @param {(record: any) => unknown} [function_] */
  keyBy(function_) {
    const call = (/** @type {any[]} */ records) => each(records, (record) => function_?.(record) ?? null);
    const by = function_ && this.plan.register(call);
    return new KeyedStream(this, { of: this.step, by });
  }

  /** @param {string} component @param {any} [options] */
  via(component, { function: function_ = "", config = "", records = "json", ...about } = /** @type {any} */ ({})) {
    return this.next({ via: { of: this.step, component, function: function_, config, records } }, about);
  }

  /** @param {any} sink @param {any} [about] */
  write({ connector: name, records, options }, about) {
    this.plan.add({ sink: { of: this.step, connector: name, records, options } }, about);
  }
}

class KeyedStream {
  /** @param {Stream} stream @param {object} keyed */
  constructor(stream, keyed) {
    this.stream = stream;
    this.keyed = keyed;
  }

  /** @param {(state: any, record: any) => unknown} function_ @param {any} [about] */
  fold(function_, about) {
    const call = (/** @type {[any, any[]][]} */ groups) =>
      groups.map(([state, records]) => records.map((record) => (state = function_(state ?? undefined, record) ?? null)));
    return this.stream.next({ fold: { of: this.keyed, function: this.stream.plan.register(call) } }, about);
  }

  /** @param {(record: any, context: KeyedContext) => void} function_ @param {any} [options] */
  process(function_, { onTimer, ttl, ...about } = /** @type {any} */ ({})) {
    const call = (/** @type {any} */ { keys, events, watermark, now }) => {
      const states = keys.map((/** @type {[any, any]} */ [, state]) => state);
      const context = new KeyedContext(states, watermark === "end" ? Infinity : watermark, now);
      const outputs = events.map((/** @type {any[]} */ [place, record, timestamp, clock]) => {
        [context.place, context.key, context.timestamp] = [place, keys[place][0], timestamp];
        if (clock) onTimer?.(context, clock);
        else function_(record, context);
        return context.takeOutputs();
      });
      const used = [...context.used].map(([place, isWritten]) => [place, states[place] ?? null, isWritten]);
      return { states: used, outputs, timers: context.timers, accumulated: context.accumulated };
    };
    const ttlMs = ttl === undefined ? null : milliseconds(ttl);
    return this.stream.next({ processKeyed: { of: this.keyed, function: this.stream.plan.register(call), ttlMs } }, about);
  }

  /** @param {any} grouped @param {any} [options] */
  window(grouped, { lateness = 0, late } = /** @type {any} */ ({})) {
    return new WindowedStream(this, { windows: grouped, latenessMs: milliseconds(lateness), late });
  }

  /** @param {KeyedStream} other @param {any[]} between @param {(one: any, another: any) => unknown} function_ @param {any} [options] */
  intervalJoin(other, [earliest, latest], function_, { late, ...about } = /** @type {any} */ ({})) {
    const call = (/** @type {[any, any][]} */ pairs) => pairs.map(([one, another]) => function_(one, another) ?? null);
    const spans = { fromMs: distance(earliest), toMs: distance(latest) };
    const does = { of: this.keyed, with: other.keyed, ...spans, late, function: this.stream.plan.register(call) };
    return this.stream.next({ intervalJoin: does }, about);
  }
}

class WindowedStream {
  /** @param {KeyedStream} keyed @param {any} how */
  constructor(keyed, how) {
    this.keyed = keyed;
    this.how = how;
  }

  /**
   * @param {"window" | "coGroup"} does
   * @param {object} more The fields that only this kind of step has.
   * @param {(key: any, kept: [any, any[]], window: any, context: Context) => void} finish
   * @param {any} about
   */
  #ended(does, more, finish, about) {
    const call = (/** @type {any[][]} */ ended) => {
      const context = new Context();
      const outputs = ended.map(([key, bounds, state, records]) => {
        finish(key, [state, records], bounds && { start: bounds[0], end: bounds[1] }, context);
        return context.takeOutputs();
      });
      return { outputs, accumulated: context.accumulated };
    };
    const { keyed, stream } = this.keyed;
    return stream.next({ [does]: { of: keyed, ...this.how, ...more, function: stream.plan.register(call) } }, about);
  }

  /** @param {(state: any, record: any) => unknown} function_ @param {any} [about] */
  fold(function_, about) {
    const fold = (/** @type {[any, any[]]} */ [state, records]) =>
      records.reduce((folded, record) => function_(folded ?? undefined, record) ?? null, state);
    const finish = (/** @type {any} */ key, /** @type {any} */ kept, /** @type {any} */ window, /** @type {Context} */ context) =>
      context.emit([key, fold(kept), window]);
    return this.#ended("window", { fold: this.keyed.stream.plan.register(fold) }, finish, about);
  }

  /** @param {(key: any, records: any[], context: Context, window: any) => void} function_ @param {any} [about] */
  process(function_, about) {
    return this.#ended("window", {}, (key, [, records], window, context) => function_(key, records, context, window), about);
  }

  /** @param {KeyedStream} other @param {(one: any, another: any) => unknown} function_ @param {any} [about] */
  join(other, function_, about) {
    const pairs = (/** @type {any} */ _, /** @type {any[]} */ first, /** @type {any[]} */ second, /** @type {Context} */ context) => {
      for (const one of first) for (const another of second) context.emit(function_(one, another));
    };
    return this.coGroup(other, pairs, about);
  }

  /**
   * @param {KeyedStream} other
   * @param {(key: any, first: any[], second: any[], context: Context, window: any) => void} function_
   * @param {any} [about]
   */
  coGroup(other, function_, about) {
    const more = { with: other.keyed };
    return this.#ended("coGroup", more, (key, [first, second], window, context) => function_(key, first, second, context, window), about);
  }
}

/** The entry point for building an application. */
export class Environment {
  /** @param {number} parallelism */
  constructor(parallelism) {
    this.plan = new Plan([]);
    this.parallelism = parallelism;
    /** @type {object[]} */
    this.operators = [];
  }

  /** @param {string} name */
  name(name) {
    this.plan.name = name;
  }

  /** @param {any} source @param {any} [about] */
  read(source, about) {
    return new Stream(this.plan, this.plan.add({ source }, about));
  }

  /** @param {string} name @param {(records: Stream) => Stream} build @param {any} [options] */
  operator(name, build, { records = "json" } = {}) {
    const plan = new Plan(this.plan.functions);
    // Step 0 stands for the incoming records.
    plan.steps.push({});
    const output = build(new Stream(plan, 0)).step;
    this.operators.push({ name, records, steps: plan.steps.slice(1), output });
  }
}
