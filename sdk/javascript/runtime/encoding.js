// `TextEncoder` and `TextDecoder`, for UTF-8, UTF-16 and windows-1252.

import engine from "millrace:engine";

/** Maximum number of arguments of one call. */
const CHUNK = 8_192;

/** Returns the bytes of a buffer or a view, without a copy. @param {unknown} source */
export function bytesOf(source) {
  if (ArrayBuffer.isView(source)) return new Uint8Array(source.buffer, source.byteOffset, source.byteLength);
  if (source instanceof ArrayBuffer) return new Uint8Array(source);
  throw new TypeError("bytes have to be an ArrayBuffer or a view of one, such as a Uint8Array");
}

/** Returns a new array with the bytes of all parts. @param {Uint8Array[]} parts */
export function concatenated(parts) {
  const all = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}

export const encodeUtf8 = (/** @type {string} */ text) => engine.encodeUtf8(text.toWellFormed());

/** @param {number[]} points */
function textOf(points) {
  let text = "";
  for (let at = 0; at < points.length; at += CHUNK) text += String.fromCodePoint(...points.slice(at, at + CHUNK));
  return text;
}

export class TextEncoder {
  get encoding() {
    return "utf-8";
  }

  encode(text = "") {
    return encodeUtf8(String(text));
  }

  /** @param {string} text @param {Uint8Array} target */
  encodeInto(text, target) {
    let [read, written] = [0, 0];
    for (const character of text) {
      const bytes = this.encode(character);
      if (written + bytes.length > target.length) break;
      target.set(bytes, written);
      [read, written] = [read + character.length, written + bytes.length];
    }
    return { read, written };
  }
}

/**
 * @typedef {(bytes: Uint8Array, invalid: () => number) => [text: string, used: number]} Decode
 * Stops before an unfinished character.
 */

/** @type {Decode} */
function fromUtf8(bytes, invalid) {
  const wellFormed = engine.decodeUtf8(bytes);
  if (wellFormed !== undefined) return [wellFormed, bytes.length];

  const points = [];
  let at = 0;
  while (at < bytes.length) {
    const first = bytes[at];
    if (first < 0xc2 || first > 0xf4) {
      points.push(first < 0x80 ? first : invalid());
      at++;
      continue;
    }
    const length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    // The range of the second byte rules out overlong forms, surrogates and points beyond Unicode.
    let low = first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80;
    let high = first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf;
    let point = first & (0x7f >> length);
    let taken = 1;
    for (; taken < length && bytes[at + taken] >= low && bytes[at + taken] <= high; taken++, low = 0x80, high = 0xbf) {
      point = (point << 6) | (bytes[at + taken] & 0x3f);
    }
    if (taken < length && at + taken === bytes.length) break;
    points.push(taken === length ? point : invalid());
    at += taken;
  }
  return [textOf(points), at];
}

/** @param {Uint8Array} bytes @param {() => number} invalid @returns {ReturnType<Decode>} */
function fromUtf16(bytes, invalid, isLittleEndian = true) {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const units = Array.from({ length: bytes.length >> 1 }, (_, at) => view.getUint16(2 * at, isLittleEndian));
  if (units[units.length - 1] >> 10 === 0x36) units.pop();
  return [textOf(units).replace(/\p{Surrogate}/gu, () => String.fromCharCode(invalid())), 2 * units.length];
}

/** The characters of the bytes from 0x80 to 0x9f, where windows-1252 differs from Latin-1. */
const WINDOWS_1252 =
  "\u20ac\u0081\u201a\u0192\u201e\u2026\u2020\u2021\u02c6\u2030\u0160\u2039\u0152\u008d\u017d\u008f" +
  "\u0090\u2018\u2019\u201c\u201d\u2022\u2013\u2014\u02dc\u2122\u0161\u203a\u0153\u009d\u017e\u0178";

/** @type {Decode} */
function fromWindows1252(bytes) {
  const latin1 = atob(bytes.toBase64());
  return [latin1.replace(/[\x80-\x9f]/g, (character) => WINDOWS_1252[character.charCodeAt(0) - 0x80]), bytes.length];
}

/** @type {Record<string, { labels: string[], decode: Decode }>} */
const ENCODINGS = {
  "utf-8": { labels: ["utf-8", "utf8", "unicode-1-1-utf-8"], decode: fromUtf8 },
  "utf-16le": { labels: ["utf-16le", "utf-16"], decode: fromUtf16 },
  "utf-16be": { labels: ["utf-16be"], decode: (bytes, invalid) => fromUtf16(bytes, invalid, false) },
  "windows-1252": {
    labels: ["windows-1252", "cp1252", "latin1", "iso-8859-1", "iso8859-1", "ascii", "us-ascii"],
    decode: fromWindows1252,
  },
};

/** @param {unknown} label */
function encodingOf(label) {
  const wanted = String(label).trim().toLowerCase();
  for (const name in ENCODINGS) if (ENCODINGS[name].labels.includes(wanted)) return name;
  throw new RangeError(`TextDecoder has no encoding '${label}' here: use ${Object.keys(ENCODINGS).join(", ")}, or a package`);
}

export class TextDecoder {
  #rest = new Uint8Array();
  #hasBegun = false;

  constructor(label = "utf-8", { fatal = false, ignoreBOM = false } = {}) {
    this.encoding = encodingOf(label);
    this.fatal = Boolean(fatal);
    this.ignoreBOM = Boolean(ignoreBOM);
  }

  /** @param {unknown} source */
  decode(source = new Uint8Array(), { stream = false } = {}) {
    const bytes = this.#rest.length > 0 ? concatenated([this.#rest, bytesOf(source)]) : bytesOf(source);
    const dropsMark = !this.#hasBegun && !this.ignoreBOM;
    [this.#rest, this.#hasBegun] = [new Uint8Array(), false];
    const invalid = () => {
      if (this.fatal) {
        const error = new TypeError(`The encoded data was not valid for encoding ${this.encoding}`);
        throw Object.assign(error, { code: "ERR_ENCODING_INVALID_ENCODED_DATA" });
      }
      return 0xfffd;
    };
    let [text, used] = ENCODINGS[this.encoding].decode(bytes, invalid);
    if (stream) [this.#rest, this.#hasBegun] = [bytes.slice(used), !dropsMark || used > 0];
    else if (used < bytes.length) text += String.fromCharCode(invalid());
    return dropsMark && text[0] === "\ufeff" ? text.slice(1) : text;
  }
}
