// `node:buffer`. The package `buffer` has the interface. Its encodings are replaced by the engine's, which are much faster and
// include base64url, and its methods are made to accept any Uint8Array, as in Node.js.

import engine from "millrace:engine";

import { TextDecoder, bytesOf, encodeUtf8 } from "../encoding.js";
import { lazyModule, library } from "../libraries.js";
import { checkedInteger, coded, lacking, wrongType } from "./errors.js";

const { Buffer, SlowBuffer, INSPECT_MAX_BYTES, kMaxLength } = library("buffer");
const { from, prototype } = Buffer;
const { copy, fill, toString: toStringInPackage } = prototype;

// The bundler has renamed it.
Object.defineProperty(Buffer, "name", { value: "Buffer" });

const STRING_LENGTH_MAX = 2 ** 30 - 1;

const lenientUtf8 = new TextDecoder("utf-8", { ignoreBOM: true });

/**
 * Like Node.js, accepts both alphabets, skips other characters, and stops at the padding.
 * @param {string} text @param {"base64" | "base64url"} alphabet
 */
function fromBase64(text, alphabet) {
  try {
    return Uint8Array.fromBase64(text, { alphabet });
  } catch {
    const digits = text
      .split("=", 1)[0]
      .replaceAll("-", "+")
      .replaceAll("_", "/")
      .replace(/[^A-Za-z0-9+/]/g, "");
    return Uint8Array.fromBase64(digits.length % 4 === 1 ? digits.slice(0, -1) : digits);
  }
}

/** Like Node.js, stops at the first pair that is not hexadecimal. @param {string} text */
function fromHex(text) {
  try {
    return Uint8Array.fromHex(text);
  } catch {
    const digitCount = text.search(/[^0-9a-f]|$/i);
    return Uint8Array.fromHex(text.slice(0, digitCount - (digitCount % 2)));
  }
}

/** Stores each UTF-16 code unit as an item. @param {string} text @param {Uint8Array | Uint16Array} items */
function fromUnits(text, items) {
  for (let at = 0; at < text.length; at++) items[at] = text.charCodeAt(at);
  return bytesOf(items);
}

/** @typedef {{ encode(text: string): Uint8Array, decode(bytes: Uint8Array): string }} Encoding */

/** @type {Encoding} */
const utf8 = { encode: encodeUtf8, decode: (bytes) => engine.decodeUtf8(bytes) ?? lenientUtf8.decode(bytes) };
/** @type {Encoding} */
const utf16le = {
  encode: (text) => fromUnits(text, new Uint16Array(text.length)),
  decode: (bytes) => toStringInPackage.call(asBuffer(bytes), "utf16le"),
};
/** @type {Encoding} */
const latin1 = { encode: (text) => fromUnits(text, new Uint8Array(text.length)), decode: (bytes) => atob(bytes.toBase64()) };

/** @type {Map<string, Encoding>} */
const ENCODINGS = new Map([
  ["utf8", utf8],
  ["utf-8", utf8],
  ["utf16le", utf16le],
  ["utf-16le", utf16le],
  ["ucs2", utf16le],
  ["ucs-2", utf16le],
  ["latin1", latin1],
  ["binary", latin1],
  ["ascii", { encode: latin1.encode, decode: (bytes) => latin1.decode(bytes.map((byte) => byte & 0x7f)) }],
  ["hex", { encode: fromHex, decode: (bytes) => bytes.toHex() }],
  ["base64", { encode: (text) => fromBase64(text, "base64"), decode: (bytes) => bytes.toBase64() }],
  [
    "base64url",
    {
      encode: (text) => fromBase64(text, "base64url"),
      decode: (bytes) => bytes.toBase64({ alphabet: "base64url", omitPadding: true }),
    },
  ],
]);

/** @param {unknown} name */
function encodingOf(name = "utf8") {
  const encoding = ENCODINGS.get(String(name).toLowerCase());
  if (!encoding) throw coded(TypeError, "ERR_UNKNOWN_ENCODING", `Unknown encoding: ${name}`);
  return encoding;
}

/** Returns a Buffer that shares the memory of a view. @param {ArrayBufferView} view @returns {import("node:buffer").Buffer} */
export function asBuffer(view) {
  return Reflect.construct(Uint8Array, [view.buffer, view.byteOffset, view.byteLength], Buffer);
}

/** @param {unknown} value @returns {value is ArrayBufferView | ArrayBuffer} */
const isBinary = (value) => ArrayBuffer.isView(value) || value instanceof ArrayBuffer;

/**
 * Returns the bytes of an argument that is a string or binary data.
 * @param {string} name @param {unknown} value @param {unknown} [encoding]
 */
export function bytesOfArgument(name, value, encoding) {
  if (typeof value === "string") return encodingOf(isEncoding(encoding) ? encoding : "utf8").encode(value);
  if (isBinary(value)) return bytesOf(value);
  throw wrongType(name, "of type string or an instance of Buffer, TypedArray, DataView or ArrayBuffer", value);
}

/** @param {unknown} name */
export function isEncoding(name) {
  return typeof name === "string" && ENCODINGS.has(name.toLowerCase());
}

/**
 * Returns how many of the bytes fit into a space without splitting a character.
 * @param {Uint8Array} bytes @param {number} space @param {Encoding} encoding
 */
function fittingLength(bytes, space, encoding) {
  if (bytes.length <= space) return bytes.length;
  if (encoding === utf16le) return space - (space % 2);

  let length = space;
  if (encoding === utf8) {
    while ((bytes[length] & 0xc0) === 0x80) length--;
  }
  return length;
}

/**
 * Lets the engine look for the first byte of a value, and compares the others.
 * @param {Uint8Array} bytes @param {unknown} value @param {unknown} offset @param {unknown} encoding @param {1 | -1} step
 */
function search(bytes, value, offset, encoding, step) {
  if (typeof offset === "string") [offset, encoding] = [undefined, offset];
  const wanted = typeof value === "number" ? Uint8Array.of(value) : bytesOfArgument("value", value, encoding);

  let at = Math.trunc(Number(offset));
  if (Number.isNaN(at)) at = step > 0 ? 0 : bytes.length;
  if (at < 0) at += bytes.length;
  if (wanted.length === 0) return Math.min(Math.max(at, 0), bytes.length);

  const unitBytes = typeof value !== "number" && encodingOf(encoding) === utf16le ? 2 : 1;
  if (step > 0) at = Math.max(at, 0);
  for (; at >= 0; at += step) {
    at = step > 0 ? bytes.indexOf(wanted[0], at) : bytes.lastIndexOf(wanted[0], at);
    if (at < 0) break;
    if (at % unitBytes === 0 && wanted.every((byte, index) => bytes[at + index] === byte)) return at;
  }
  return -1;
}

Object.assign(Buffer, {
  isEncoding,

  /** @param {unknown} value @param {unknown} [encodingOrOffset] @param {number} [length] */
  from(value, encodingOrOffset, length) {
    if (typeof value !== "string") return from(value, encodingOrOffset, length);

    // `map(Buffer.from)` passes an index.
    const isNamed = typeof encodingOrOffset === "string" && encodingOrOffset !== "";
    return asBuffer((isNamed ? encodingOf(encodingOrOffset) : utf8).encode(value));
  },

  byteLength: (/** @type {unknown} */ value, /** @type {unknown} */ encoding) =>
    bytesOfArgument("string", value, encoding).length,

  /** @param {Uint8Array} view @param {number} [length] */
  copyBytesFrom: (view, offset = 0, length = view.length) => from(bytesOf(view.subarray(offset, offset + length))),
});

/** @type {ThisType<Uint8Array> & Record<string, Function>} */
const methods = {
  /** @param {unknown} [encoding] */
  toString(encoding, start = 0, end = Infinity) {
    const bytes = bytesOf(this).subarray(Math.max(start, 0), Math.max(end, 0));
    return encodingOf(encoding).decode(bytes);
  },

  /** The offset and the length may be left out. @param {unknown} text @param {any[]} rest */
  write(text, ...rest) {
    if (typeof text !== "string") throw wrongType("string", "of type string", text);
    const encoding = encodingOf(rest.find((given) => typeof given === "string") || "utf8");
    const [offset = 0, length = this.length] = rest.filter((given) => typeof given !== "string");
    checkedInteger("offset", offset, 0, this.length);
    checkedInteger("length", length, 0, this.length);

    const bytes = encoding.encode(text);
    const written = fittingLength(bytes, Math.min(length, this.length - offset), encoding);
    this.set(bytes.subarray(0, written), offset);
    return written;
  },

  /** @param {Uint8Array} other */
  equals(other) {
    return Buffer.compare(this, other) === 0;
  },

  /** @param {unknown} target @param {unknown[]} rest */
  copy(target, ...rest) {
    return copy.call(this, target instanceof Uint8Array ? asBuffer(target) : target, ...rest);
  },

  /** @param {unknown} value @param {unknown[]} rest */
  fill(value, ...rest) {
    // The package sets one byte after another.
    if (typeof value === "number" && rest.length === 0) return Uint8Array.prototype.fill.call(this, value);
    return fill.call(this, value, ...rest);
  },

  /** @param {unknown} value @param {unknown} [offset] @param {unknown} [encoding] */
  indexOf(value, offset, encoding) {
    return search(bytesOf(this), value, offset, encoding, 1);
  },

  /** @param {unknown} value @param {unknown} [offset] @param {unknown} [encoding] */
  lastIndexOf(value, offset, encoding) {
    return search(bytesOf(this), value, offset, encoding, -1);
  },
};
Object.assign(prototype, methods, { toLocaleString: methods.toString });

export { Buffer };

export const buffer = {
  Buffer,
  SlowBuffer,
  INSPECT_MAX_BYTES,
  kMaxLength,
  kStringMaxLength: STRING_LENGTH_MAX,
  constants: { MAX_LENGTH: kMaxLength, MAX_STRING_LENGTH: STRING_LENGTH_MAX },
  atob,
  btoa,
  isAscii: (/** @type {unknown} */ source) => bytesOf(source).every((byte) => byte < 0x80),
  isUtf8: (/** @type {unknown} */ source) => engine.decodeUtf8(bytesOf(source)) !== undefined,
  get Blob() {
    return lazyModule("web/blobs.js").Blob;
  },
  get File() {
    return lazyModule("web/blobs.js").File;
  },
  ...lacking("buffer", ["transcode"], "convert the bytes to a string and back"),
};
