// `Promise`, on the runtime's own event loop. componentize-qjs never runs the job queue of QuickJS for a synchronous export, so
// the engine's promises never call back. The bundler turns async functions into generators that use this class.

import { queueMicrotask, unhandled } from "./loop.js";

/** @typedef {(value: any) => unknown} Handler */

/**
 * Collects a result for each item.
 * @param {any} type @param {Iterable<unknown>} items
 * @param {(keep: Handler, resolve: Handler, reject: Handler) => Handler[]} handlers Of one item.
 * @param {(kept: unknown[], resolve: Handler, reject: Handler) => void} finish
 */
function combined(type, items, handlers, finish = (kept, resolve) => resolve(kept)) {
  return new type((/** @type {Handler} */ resolve, /** @type {Handler} */ reject) => {
    /** @type {unknown[]} */
    const kept = [];
    let missing = 1;
    const countDown = () => --missing === 0 && finish(kept, resolve, reject);
    for (const item of items) {
      const at = kept.push(undefined) - 1;
      missing++;
      const keep = (/** @type {unknown} */ result) => {
        kept[at] = result;
        countDown();
      };
      type.resolve(item).then(...handlers(keep, resolve, reject));
    }
    countDown();
  });
}

export class Promise {
  /** @type {"pending" | "fulfilled" | "rejected"} */
  #state = "pending";
  /** @type {unknown} */
  #value;
  /** @type {(() => void)[]} */
  #reactions = [];

  /** @param {(resolve: Handler, reject: Handler) => void} start */
  constructor(start) {
    if (typeof start !== "function") throw new TypeError("a Promise needs a function");
    this.#follow(start);
  }

  /** @param {(resolve: Handler, reject: Handler) => void} start */
  #follow(start) {
    let isDecided = false;
    const reject = (/** @type {unknown} */ reason) => {
      if (!isDecided) this.#settle("rejected", reason);
      isDecided = true;
    };
    const resolve = (/** @type {unknown} */ value) => {
      if (isDecided) return;
      isDecided = true;
      this.#resolve(value);
    };
    try {
      start(resolve, reject);
    } catch (error) {
      reject(error);
    }
  }

  /** @param {any} value */
  #resolve(value) {
    try {
      if (value === this) throw new TypeError("a promise was resolved with itself");
      const then = typeof value === "object" || typeof value === "function" ? value?.then : undefined;
      if (typeof then !== "function") this.#settle("fulfilled", value);
      else queueMicrotask(() => this.#follow((resolve, reject) => then.call(value, resolve, reject)));
    } catch (error) {
      this.#settle("rejected", error);
    }
  }

  /** @param {"fulfilled" | "rejected"} state @param {unknown} value */
  #settle(state, value) {
    this.#state = state;
    this.#value = value;
    if (state === "rejected" && this.#reactions.length === 0) unhandled.set(this, value);
    for (const reaction of this.#reactions.splice(0)) queueMicrotask(reaction);
  }

  /** @param {Handler} [onFulfilled] @param {Handler} [onRejected] @returns {Promise} */
  // oxlint-disable-next-line no-thenable -- it is the promise
  then(onFulfilled, onRejected) {
    const type = /** @type {any} */ (this.constructor)[Symbol.species] ?? Promise;
    return new type((/** @type {Handler} */ resolve, /** @type {Handler} */ reject) => {
      const reaction = () => {
        const isFulfilled = this.#state === "fulfilled";
        const handler = isFulfilled ? onFulfilled : onRejected;
        try {
          if (typeof handler === "function") resolve(handler(this.#value));
          else (isFulfilled ? resolve : reject)(this.#value);
        } catch (error) {
          reject(error);
        }
      };
      if (this.#state === "rejected") unhandled.delete(this);
      if (this.#state === "pending") this.#reactions.push(reaction);
      else queueMicrotask(reaction);
    });
  }

  /** @param {Handler} onRejected */
  catch(onRejected) {
    return this.then(undefined, onRejected);
  }

  /** @param {() => unknown} last */
  finally(last) {
    if (typeof last !== "function") return this.then();
    return this.then(
      (value) => Promise.resolve(last()).then(() => value),
      (reason) =>
        Promise.resolve(last()).then(() => {
          throw reason;
        }),
    );
  }

  get [Symbol.toStringTag]() {
    return "Promise";
  }

  static get [Symbol.species]() {
    return this;
  }

  /** @param {unknown} [value] @returns {Promise} */
  static resolve(value) {
    return value instanceof Promise && value.constructor === this ? value : new this((resolve) => resolve(value));
  }

  /** @param {unknown} reason */
  static reject(reason) {
    return new this((_, reject) => reject(reason));
  }

  /** @param {Function} run @param {unknown[]} given */
  static try(run, ...given) {
    return new this((resolve) => resolve(run(...given)));
  }

  static withResolvers() {
    let resolvers = {};
    const promise = new this((resolve, reject) => (resolvers = { resolve, reject }));
    return { promise, ...resolvers };
  }

  /** @param {Iterable<unknown>} items */
  static all(items) {
    return combined(this, items, (keep, _, reject) => [keep, reject]);
  }

  /** @param {Iterable<unknown>} items */
  static allSettled(items) {
    return combined(this, items, (keep) => [
      (value) => keep({ status: "fulfilled", value }),
      (reason) => keep({ status: "rejected", reason }),
    ]);
  }

  /** @param {Iterable<unknown>} items */
  static any(items) {
    return combined(
      this,
      items,
      (keep, resolve) => [resolve, keep],
      (reasons, _, reject) => reject(new AggregateError(reasons, "All promises were rejected")),
    );
  }

  /** @param {Iterable<unknown>} items */
  static race(items) {
    return combined(
      this,
      items,
      (_, resolve, reject) => [resolve, reject],
      () => {},
    );
  }
}
