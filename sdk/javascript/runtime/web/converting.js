// The common part of the web streams that convert text and bytes.

import { library } from "../libraries.js";

const { TransformStream } = library("web-streams-polyfill");

/** @typedef {string | Uint8Array} Chunk */

/**
 * Returns the two ends of a stream that converts each chunk, and leaves out empty results.
 * @param {(chunk: unknown) => Chunk} convert @param {() => Chunk} finish @param {() => void} [cancel]
 * @param {QueuingStrategy} [strategy] How much output may wait for a reader. By default, a write waits for one.
 * @returns {{ readable: unknown, writable: unknown }}
 */
export function converting(convert, finish, cancel, strategy) {
  /** @param {TransformStreamDefaultController} controller @param {Chunk} output */
  function enqueue(controller, output) {
    if (output.length > 0) controller.enqueue(output);
  }

  const transformer = {
    transform: (/** @type {unknown} */ chunk, /** @type {any} */ controller) => enqueue(controller, convert(chunk)),
    flush: (/** @type {any} */ controller) => enqueue(controller, finish()),
    cancel,
  };
  const { readable, writable } = new TransformStream(transformer, undefined, strategy);
  return { readable, writable };
}
