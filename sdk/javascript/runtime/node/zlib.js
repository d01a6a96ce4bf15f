// `node:zlib`, without Brotli and Zstandard. Compressed bytes are valid for any reader, but are not those that Node.js writes.

import { lazyModule } from "../libraries.js";
import { asBuffer, bytesOfArgument } from "./buffer.js";
import { Compressor, Decompressor, collected, crc32 } from "./compression.js";
import { callBack, checkedInteger, lacking, unsupported } from "./errors.js";

/** @typedef {import("node:zlib").ZlibOptions} Options */

const WINDOW_BITS = 15;

export const constants = {
  Z_NO_FLUSH: 0,
  Z_PARTIAL_FLUSH: 1,
  Z_SYNC_FLUSH: 2,
  Z_FULL_FLUSH: 3,
  Z_FINISH: 4,
  Z_BLOCK: 5,
  Z_OK: 0,
  Z_STREAM_END: 1,
  Z_DATA_ERROR: -3,
  Z_BUF_ERROR: -5,
  Z_NO_COMPRESSION: 0,
  Z_BEST_SPEED: 1,
  Z_BEST_COMPRESSION: 9,
  Z_DEFAULT_COMPRESSION: -1,
  Z_DEFAULT_STRATEGY: 0,
  Z_FILTERED: 1,
  Z_HUFFMAN_ONLY: 2,
  Z_RLE: 3,
  Z_FIXED: 4,
  Z_DEFAULT_CHUNK: 16_384,
  Z_DEFAULT_MEMLEVEL: 8,
  Z_DEFAULT_WINDOWBITS: WINDOW_BITS,
  Z_MAX_WINDOWBITS: WINDOW_BITS,
};

/** By the values of the constants. @type {import("./compression.js").Flush[]} */
const FLUSHES = ["none", "sync", "sync", "full", "finish", "sync"];

/** @param {string} name @param {unknown} constant */
export const flushOf = (name, constant) => FLUSHES[checkedInteger(name, constant, 0, FLUSHES.length - 1)];

/** @param {Options} options */
function refuseOptions(options) {
  if (options.dictionary) throw unsupported("zlib's option dictionary", "use a package such as pako");
  if (options.info) throw unsupported("zlib's option info", "leave it out");
}

/** The options `memLevel` and `strategy` only tune the size. @param {import("./compression.js").Format} format */
const compressing = (format) => (/** @type {Options} */ options) => {
  refuseOptions(options);
  if ((options.windowBits ?? WINDOW_BITS) !== WINDOW_BITS) throw unsupported("zlib's option windowBits", "leave it out");

  const level = checkedInteger("options.level", options.level ?? constants.Z_DEFAULT_COMPRESSION, -1, 9);
  return new Compressor(format, level === constants.Z_DEFAULT_COMPRESSION ? undefined : level);
};

/** @param {import("./compression.js").Format | "detect"} format */
const decompressing = (format) => (/** @type {Options} */ options) => {
  refuseOptions(options);
  return new Decompressor(format, (options.finishFlush ?? constants.Z_FINISH) !== constants.Z_FINISH);
};

/** @type {Record<string, (options: Options) => Compressor | Decompressor>} */
const CODERS = {
  Gzip: compressing("gzip"),
  Deflate: compressing("deflate"),
  DeflateRaw: compressing("deflate-raw"),
  Gunzip: decompressing("gzip"),
  Inflate: decompressing("deflate"),
  InflateRaw: decompressing("deflate-raw"),
  Unzip: decompressing("detect"),
};

/**
 * Returns the class and the three functions of one coder, such as `Gzip`, `createGzip`, `gzip` and `gzipSync`.
 * @param {string} name
 */
function exportsFor(name) {
  /** Checks the arguments, and returns a function that does the work. @param {unknown} data @param {Options} options */
  function prepare(data, options) {
    const bytes = bytesOfArgument("buffer", data);
    const coder = CODERS[name](options);
    const finishFlush = flushOf("options.finishFlush", options.finishFlush ?? constants.Z_FINISH);

    return () => {
      const isLeftOpen = coder instanceof Compressor && finishFlush !== "finish";
      const output = collected(coder, isLeftOpen ? coder.write(bytes, finishFlush) : coder.end(bytes), options.maxOutputLength);
      coder.close();
      return asBuffer(output);
    };
  }

  /** Can be called with or without `new`. @param {Options} [options] */
  function createStream(options) {
    const { ZlibStream } = lazyModule("node/zlib-stream.js");
    return new ZlibStream(CODERS[name](options ?? {}), options ?? {});
  }

  const verb = name[0].toLowerCase() + name.slice(1);
  return {
    [name]: createStream,
    [`create${name}`]: createStream,
    [`${verb}Sync`]: (/** @type {unknown} */ data, /** @type {Options} */ options) => prepare(data, options ?? {})(),
    /** @param {unknown} data @param {any} options @param {unknown} callback */
    [verb](data, options, callback) {
      if (typeof options === "function") callBack(options, prepare(data, {}));
      else callBack(callback, prepare(data, options ?? {}));
    },
  };
}

const LACKING = ["BrotliCompress", "BrotliDecompress", "ZstdCompress", "ZstdDecompress"].flatMap((name) => {
  const verb = name[0].toLowerCase() + name.slice(1);
  return [name, `create${name}`, verb, `${verb}Sync`];
});

export const zlib = Object.assign(
  {
    constants,
    crc32: (/** @type {unknown} */ data, value = 0) =>
      crc32(bytesOfArgument("data", data), checkedInteger("value", value, 0, 2 ** 32 - 1)),
  },
  constants,
  ...Object.keys(CODERS).map(exportsFor),
  lacking("zlib", LACKING, "use gzip or deflate, or a package that is written in JavaScript"),
);
