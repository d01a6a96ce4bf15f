// The streams of `node:zlib`. They are apart from its functions, which do not need the large `node:stream`.

import { asBuffer } from "./buffer.js";
import { Stream } from "./stream.js";
import { constants, flushOf } from "./zlib.js";

/** @type {typeof import("node:stream").Transform} */
const Transform = Stream.Transform;

/** The empty chunks that `flush` has written, with their kinds. @type {WeakMap<object, import("./compression.js").Flush>} */
const flushes = new WeakMap();

export class ZlibStream extends Transform {
  #coder;
  #defaultFlush;
  /** Continues with a chunk whose output the reader was not ready for. @type {(() => void) | undefined} */
  #resume;
  bytesWritten = 0;

  /**
   * @param {import("./compression.js").Compressor | import("./compression.js").Decompressor} coder
   * @param {import("node:zlib").ZlibOptions & { highWaterMark?: number, signal?: AbortSignal }} options
   */
  constructor(coder, options) {
    super({ highWaterMark: options.highWaterMark, signal: options.signal });
    this.#coder = coder;
    this.#defaultFlush = flushOf("options.flush", options.flush ?? constants.Z_NO_FLUSH);
  }

  /** @param {any} [kind] @param {() => void} [callback] */
  flush(kind = constants.Z_FULL_FLUSH, callback) {
    if (typeof kind === "function") [kind, callback] = [constants.Z_FULL_FLUSH, kind];

    if (this.writableEnded) {
      if (callback) Stream.finished(this, { readable: false }, () => callback());
      return;
    }

    const marker = asBuffer(new Uint8Array());
    flushes.set(marker, flushOf("kind", kind));
    this.write(marker, callback);
  }

  /** @param {() => void} [callback] */
  close(callback) {
    if (callback) Stream.finished(this, () => callback());
    this.destroy();
  }

  /** @param {Uint8Array} chunk @param {string} _encoding @param {(error?: any) => void} done */
  _transform(chunk, _encoding, done) {
    this.bytesWritten += chunk.length;
    this.#pushAll(this.#coder.write(chunk, flushes.get(chunk) ?? this.#defaultFlush), done);
  }

  /** @param {(error?: any) => void} done */
  _flush(done) {
    this.#pushAll(this.#coder.end(), done);
  }

  /** @param {number} size */
  _read(size) {
    const resume = this.#resume;
    this.#resume = undefined;
    resume?.();
    if (!this.#resume) super._read(size);
  }

  /** @param {Error | null} error @param {(error: Error | null) => void} done */
  _destroy(error, done) {
    this.#coder.close();
    done(error);
  }

  /** Pushes outputs while the reader wants them. @param {Iterator<Uint8Array>} outputs @param {(error?: any) => void} done */
  #pushAll(outputs, done) {
    while (!this.destroyed) {
      let next;
      try {
        next = outputs.next();
      } catch (error) {
        return done(error);
      }
      if (next.done) return done();

      if (!this.push(asBuffer(next.value))) {
        this.#resume = () => this.#pushAll(outputs, done);
        return;
      }
    }
  }
}
