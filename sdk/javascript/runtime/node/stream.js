// `node:stream`. The package readable-stream is a copy of it that lacks only the conversions from and to web streams.

import { lazyModule, library } from "../libraries.js";

export const Stream = library("readable-stream");
const { Duplex, Readable, Writable, promises } = Stream;

/** @param {ReadableStream} stream @param {object} [options] */
Readable.fromWeb = (stream, options) => Readable.from(stream.values(), { objectMode: false, ...options });

/** @param {import("node:stream").Readable} stream @param {{ strategy?: object }} [options] */
Readable.toWeb = (stream, options) => {
  const chunks = stream[Symbol.asyncIterator]();
  const source = {
    /** @param {ReadableStreamDefaultController} controller */
    async pull(controller) {
      const { done, value } = await chunks.next();
      if (done) controller.close();
      else controller.enqueue(value instanceof Uint8Array && !stream.readableObjectMode ? new Uint8Array(value) : value);
    },
    cancel: () => void stream.destroy(),
  };
  return new (lazyModule("web/streams.js").ReadableStream)(source, options?.strategy);
};

/** @param {WritableStream} stream @param {object} [options] */
Writable.fromWeb = (stream, options) => {
  const writer = stream.getWriter();
  /** @param {Promise<unknown>} promise @param {(error?: unknown) => void} done */
  const report = (promise, done) => void promise.then(() => done(), done);

  return new Writable({
    ...options,
    write: (/** @type {unknown} */ chunk, /** @type {string} */ _, /** @type {() => void} */ done) =>
      report(writer.write(chunk), done),
    final: (/** @type {() => void} */ done) => report(writer.close(), done),
    destroy: (/** @type {Error | null} */ error, /** @type {(error: unknown) => void} */ done) =>
      report(writer.abort(error), () => done(error)),
  });
};

/** @param {import("node:stream").Writable} stream */
Writable.toWeb = (stream) =>
  new (lazyModule("web/streams.js").WritableStream)({
    start: (/** @type {WritableStreamDefaultController} */ controller) =>
      void stream.on("error", (error) => controller.error(error)),
    write: (/** @type {unknown} */ chunk) =>
      new Promise((resolve, reject) => stream.write(chunk, (error) => (error ? reject(error) : resolve(undefined)))),
    close: () => promises.finished(stream.end(), { readable: false }),
    abort: (/** @type {Error} */ reason) => void stream.destroy(reason),
  });

/** @param {{ readable: ReadableStream, writable: WritableStream }} pair @param {object} [options] */
Duplex.fromWeb = ({ readable, writable }, options) =>
  Duplex.from({ readable: Readable.fromWeb(readable, options), writable: Writable.fromWeb(writable, options) });

/** @param {import("node:stream").Duplex} stream */
Duplex.toWeb = (stream) => ({ readable: Readable.toWeb(stream), writable: Writable.toWeb(stream) });
