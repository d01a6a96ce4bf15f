// `CompressionStream` and `DecompressionStream`.

import { bytesOf, encodeUtf8 } from "../encoding.js";
import { Compressor, Decompressor, collected } from "../node/compression.js";
import { converting } from "./converting.js";

const FORMATS = ["gzip", "deflate", "deflate-raw"];

/** Writes finish without a reader until this much output waits. Programs rely on that, because Node.js has such a buffer. */
const UNREAD_BYTES_MAX = 1024 * 1024;

/** @param {any} format @returns {import("../node/compression.js").Format} */
function checked(format) {
  if (FORMATS.includes(format)) return format;
  throw new TypeError(`the sandbox has no compression format '${format}': use ${FORMATS.join(", ")}`);
}

/** Like Node.js, and unlike browsers, it also accepts strings. @param {Compressor | Decompressor} coder */
function endsOf(coder) {
  return converting(
    (chunk) => collected(coder, coder.write(typeof chunk === "string" ? encodeUtf8(chunk) : bytesOf(chunk))),
    () => collected(coder, coder.end()),
    () => coder.close(),
    { highWaterMark: UNREAD_BYTES_MAX, size: (chunk) => chunk.length },
  );
}

export class CompressionStream {
  /** @param {unknown} format */
  constructor(format) {
    Object.assign(this, endsOf(new Compressor(checked(format))));
  }
}

export class DecompressionStream {
  /** @param {unknown} format */
  constructor(format) {
    Object.assign(this, endsOf(new Decompressor(checked(format))));
  }
}
