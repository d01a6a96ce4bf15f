// Awaits the results of functions, in order, at no cost to functions that return none. The runtime blocks instead of using
// `await`, which would slow down every record.

/**
 * What the runtime or the test helper does for one call.
 * @typedef {object} Host
 * @property {(request: string) => string} request Asks the services (`sdk/services`).
 * @property {(request: string) => Promise<string>} [requestLater] Asks them without blocking. The runtime cannot.
 * @property {(promise: PromiseLike<unknown>) => unknown} [wait] Blocks until a promise settles. Node.js cannot.
 * @property {boolean} [isTest]
 */

/** @param {any} value */
export const isPromise = (value) => typeof value === "object" && value !== null && typeof value.then === "function";

/**
 * Passes on a value at once, or a promise's value when it has one.
 * @param {any} value @param {Host} host @param {(value: any) => any} next
 */
export function after(value, host, next) {
  if (!isPromise(value)) return next(value);
  return host.wait ? next(host.wait(value)) : Promise.resolve(value).then(next);
}

/**
 * Returns `finish(await start(item))` for each item; a promise of that only if it had to wait in Node.js.
 * @param {any[]} items @param {Host} host
 * @param {(item: any) => any} start @param {(result: any) => any} finish
 * @param {(error: unknown, item: any) => unknown} blamed Returns what to throw.
 * @param {unknown[]} results Of the items that are done.
 * @returns {any}
 */
export function inOrder(items, host, start, finish, blamed, results = []) {
  let at = results.length;
  try {
    for (; at < items.length; at++) {
      let result = start(items[at]);
      if (typeof result === "object" && typeof result?.then === "function") {
        if (!host.wait) return resumed(result, items, host, start, finish, blamed, results);
        result = host.wait(result);
      }
      results[at] = finish(result);
    }
  } catch (error) {
    throw blamed(error, items[at]);
  }
  return results;
}

/**
 * Like `inOrder`, for one call.
 * @param {() => any} start @param {Host} host @param {(result: any) => any} finish @param {(error: unknown) => unknown} blamed
 */
export const awaited = (start, host, finish, blamed) => after(inOrder([0], host, start, finish, blamed), host, ([one]) => one);

/** @param {unknown} promise @param {Required<Parameters<typeof inOrder>>} loop */
function resumed(promise, ...loop) {
  const [items, , , finish, blamed, results] = loop;
  return Promise.resolve(promise)
    .then((result) => results.push(finish(result)))
    .then(
      () => inOrder(...loop),
      (error) => Promise.reject(blamed(error, items[results.length])),
    );
}

/**
 * Calls a function for each item. If it returns a promise, which happens only in Node.js, the next item waits for it.
 * @param {any[]} items @param {(item: any) => Promise<unknown> | void} visit @returns {Promise<unknown> | void}
 */
export function forEach(items, visit, first = 0) {
  for (let at = first, count = items.length; at < count; at++) {
    const pending = visit(items[at]);
    if (pending) return pending.then(forEach.bind(null, items, visit, at + 1));
  }
}

/**
 * Like `forEach`, for an iterator, which may be async.
 * @param {Iterator<unknown> | AsyncIterator<unknown>} iterator @param {Host} host
 * @param {(item: unknown) => Promise<unknown> | void} visit @param {(result: unknown) => void} ended Gets its return value.
 * @param {any} step @returns {Promise<unknown> | void}
 */
export function drain(iterator, host, visit, ended, step = iterator.next()) {
  for (; ; step = iterator.next()) {
    if (typeof step.then === "function") {
      if (!host.wait) return Promise.resolve(step).then((settled) => drain(iterator, host, visit, ended, settled));
      step = host.wait(step);
    }
    if (step.done) return ended(step.value);

    const pending = visit(step.value);
    if (pending) return pending.then(() => drain(iterator, host, visit, ended));
  }
}
