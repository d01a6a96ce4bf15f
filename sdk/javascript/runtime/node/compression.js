// Compresses and decompresses with the services, for `node:zlib`, the compression streams and `fetch`. The services know
// deflate and zlib's framing. The framing of gzip (RFC 1952) is here.

import { concatenated } from "../encoding.js";
import { ask } from "../services.js";
import { coded } from "./errors.js";

/** @typedef {"gzip" | "deflate" | "deflate-raw"} Format */
/** @typedef {"none" | "sync" | "full" | "finish"} Flush */

/** Maximum output that is held at once. A little input can stand for a thousand times as much. */
const OUTPUT_BYTES_MAX = 64 * 1024 * 1024;

/** Maximum input of one request. What the services do not consume is sent again. */
const STEP_BYTES_MAX = 32 * 1024;

const LEVEL_DEFAULT = 6;

const GZIP_START = [0x1f, 0x8b, 8];
const GZIP_FLAGS = { checksum: 2, extra: 4, name: 8, comment: 16, reserved: 0xe0 };
const GZIP_HEADER_BYTES = 10;
const GZIP_TRAILER_BYTES = 8;
const GZIP_UNIX = 3;

const EMPTY = new Uint8Array();

/** @param {string} message */
const dataError = (message) => Object.assign(coded(Error, "Z_DATA_ERROR", message), { errno: -3 });
const truncationError = () => Object.assign(coded(Error, "Z_BUF_ERROR", "unexpected end of file"), { errno: -5 });

/** @param {Uint8Array} bytes @param {number} initial @returns {number} */
export const crc32 = (bytes, initial) => ask("compression", { crc32: [bytes.toBase64(), initial] });

/** @param {number} checksum @param {number} length */
const gzipTrailer = (checksum, length) => new Uint8Array(Uint32Array.of(checksum, length).buffer);

/** A stream in the services. */
class Coder {
  #id;
  hasEnded = false;
  /** The CRC-32 of the uncompressed data. */
  checksum = 0;
  outputLength = 0;

  /** @param {object} request */
  constructor(request) {
    this.#id = ask("compression", request);
  }

  /** Yields the output, and returns the input after the stream's end. @param {Uint8Array} input @param {Flush} flush */
  *process(input, flush) {
    for (let rest = input; ;) {
      const part = rest.subarray(0, STEP_BYTES_MAX);
      const step = [this.#id, part.toBase64(), part.length === rest.length ? flush : "none"];
      const [output, consumed, state, checksum] = ask("compression", { step });
      if (state === "invalid") throw dataError("invalid compressed data");

      rest = rest.subarray(consumed);
      this.checksum = checksum;
      this.hasEnded = state === "ended";

      const bytes = Uint8Array.fromBase64(output);
      this.outputLength += bytes.length;
      if (bytes.length > 0) yield bytes;
      if (this.hasEnded || (state === "open" && rest.length === 0)) return rest;
    }
  }

  close() {
    if (!this.hasEnded) ask("compression", { close: this.#id });
  }
}

export class Compressor {
  #format;
  #level;
  /** @type {Coder | undefined} */
  #coder;
  #length = 0;
  /**
   * Input waits here until it fills a request. So short messages do not occupy one of the services' few streams.
   * @type {Uint8Array[]}
   */
  #held = [];
  #heldLength = 0;

  /** @param {Format} format */
  constructor(format, level = LEVEL_DEFAULT) {
    this.#format = format;
    this.#level = level;
  }

  /** Yields the output. @param {Uint8Array} input @param {Flush} flush @returns {Generator<Uint8Array>} */
  *write(input, flush = "none") {
    if (this.#coder?.hasEnded) return;

    // The caller may reuse its buffer.
    this.#held.push(new Uint8Array(input));
    this.#heldLength += input.length;
    if (flush === "none" && this.#heldLength < STEP_BYTES_MAX) return;

    const all = concatenated(this.#held.splice(0));
    this.#heldLength = 0;
    this.#length += all.length;

    if (!this.#coder) {
      this.#coder = new Coder({ deflate: [this.#format === "deflate", this.#level] });
      const effort = this.#level === 9 ? 2 : this.#level < 2 ? 4 : 0;
      if (this.#format === "gzip") yield Uint8Array.of(...GZIP_START, 0, 0, 0, 0, 0, effort, GZIP_UNIX);
    }

    yield* this.#coder.process(all, flush);
    if (this.#format === "gzip" && this.#coder.hasEnded) yield gzipTrailer(this.#coder.checksum, this.#length);
  }

  /** Yields the output for the last input. */
  end(/** @type {Uint8Array} */ input = EMPTY) {
    return this.write(input, "finish");
  }

  close() {
    this.#coder?.close();
  }
}

/** Returns the length of gzip's header, or `undefined` if it is incomplete. @param {Uint8Array} bytes */
function gzipHeaderLength(bytes) {
  if (bytes.length < 2) return undefined;
  if (bytes[0] !== GZIP_START[0] || bytes[1] !== GZIP_START[1]) throw dataError("incorrect header check");
  if (bytes.length < GZIP_HEADER_BYTES) return undefined;
  if (bytes[2] !== GZIP_START[2]) throw dataError("unknown compression method");

  const flags = bytes[3];
  if (flags & GZIP_FLAGS.reserved) throw dataError("unknown header flags set");

  let length = GZIP_HEADER_BYTES;
  if (flags & GZIP_FLAGS.extra) length += 2 + (bytes[length] | (bytes[length + 1] << 8));
  for (const text of [GZIP_FLAGS.name, GZIP_FLAGS.comment]) {
    if (!(flags & text)) continue;
    length = bytes.indexOf(0, length) + 1;
    if (length === 0) return undefined;
  }
  if (flags & GZIP_FLAGS.checksum) length += 2;
  return length <= bytes.length ? length : undefined;
}

export class Decompressor {
  #format;
  #allowsTruncation;
  /** After the end of a gzip member, another may follow. @type {"header" | "body" | "trailer" | "next" | "ended"} */
  #expected = "header";
  /** The start of a header or trailer. @type {Uint8Array} */
  #held = EMPTY;
  /** @type {Coder | undefined} */
  #coder;

  /** @param {Format | "detect"} format `detect` accepts gzip and deflate. */
  constructor(format, allowsTruncation = false) {
    this.#format = format;
    this.#allowsTruncation = allowsTruncation;
  }

  /** Yields the output. @param {Uint8Array} input @returns {Generator<Uint8Array>} */
  *write(input) {
    let rest = this.#held.length > 0 ? concatenated([this.#held, input]) : input;
    this.#held = EMPTY;

    while (rest.length > 0 && this.#expected !== "ended") {
      /** @type {Uint8Array | undefined} */
      const after = this.#expected === "body" ? yield* this.#readBody(rest) : this.#readFraming(rest);
      if (!after) {
        this.#held = new Uint8Array(rest);
        return;
      }
      rest = after;
    }
  }

  /** Yields the output for the last input. */
  *end(/** @type {Uint8Array} */ input = EMPTY) {
    yield* this.write(input);

    const isComplete = this.#expected === "next" || this.#expected === "ended";
    this.close();
    if (!isComplete && !this.#allowsTruncation) throw truncationError();
  }

  close() {
    this.#coder?.close();
  }

  /** @param {Uint8Array} input @returns {Generator<Uint8Array, Uint8Array>} */
  *#readBody(input) {
    const coder = /** @type {Coder} */ (this.#coder);
    const rest = yield* coder.process(input, "none");
    if (coder.hasEnded) this.#expected = this.#format === "gzip" ? "trailer" : "ended";
    return rest;
  }

  /** Returns the input that follows, or `undefined` if it needs more. @param {Uint8Array} input */
  #readFraming(input) {
    if (this.#expected === "header") return this.#readHeader(input);
    if (this.#expected === "trailer") return this.#readTrailer(input);

    // Zeros after a member are padding.
    this.#expected = input[0] === 0 ? "ended" : "header";
    return input;
  }

  /** @param {Uint8Array} input */
  #readHeader(input) {
    if (this.#format === "detect") this.#format = input[0] === GZIP_START[0] ? "gzip" : "deflate";

    const length = this.#format === "gzip" ? gzipHeaderLength(input) : 0;
    if (length === undefined) return undefined;

    this.#coder = new Coder({ inflate: this.#format === "deflate" });
    this.#expected = "body";
    return input.subarray(length);
  }

  /** @param {Uint8Array} input */
  #readTrailer(input) {
    if (input.length < GZIP_TRAILER_BYTES) return undefined;

    const { checksum, outputLength } = /** @type {Coder} */ (this.#coder);
    const trailer = gzipTrailer(checksum, outputLength);
    if (trailer.some((byte, at) => byte !== input[at])) throw dataError("incorrect data check");

    this.#expected = "next";
    return input.subarray(GZIP_TRAILER_BYTES);
  }
}

/**
 * Returns all the output of a step, and closes the stream if that fails.
 * @param {Compressor | Decompressor} stream @param {Iterable<Uint8Array>} outputs
 */
export function collected(stream, outputs, maxOutputLength = OUTPUT_BYTES_MAX) {
  const limit = Math.min(maxOutputLength, OUTPUT_BYTES_MAX);
  const parts = [];
  let length = 0;
  try {
    for (const part of outputs) {
      length += part.length;
      if (length > limit) {
        const message = `the output exceeds ${limit} bytes: read it in parts, with a stream such as zlib.createGunzip()`;
        throw coded(RangeError, "ERR_BUFFER_TOO_LARGE", message);
      }
      parts.push(part);
    }
  } catch (error) {
    stream.close();
    throw error;
  }
  return concatenated(parts);
}

/** @param {Uint8Array} bytes @param {Format} format @param {{ maxOutputLength?: number, allowsTruncation?: boolean }} options */
export function decompress(bytes, format, { maxOutputLength, allowsTruncation } = {}) {
  const stream = new Decompressor(format, allowsTruncation);
  return collected(stream, stream.end(bytes), maxOutputLength);
}
