// `TextEncoder` and `TextDecoder`, for UTF-8 and UTF-16LE.

/** Maximum number of arguments of one call. */
const CHUNK = 8_192;

/** Returns the bytes of a buffer or a view, without a copy. @param {unknown} source */
export function bytesOf(source) {
  if (ArrayBuffer.isView(source)) return new Uint8Array(source.buffer, source.byteOffset, source.byteLength);
  if (source instanceof ArrayBuffer) return new Uint8Array(source);
  throw new TypeError("bytes have to be an ArrayBuffer or a view of one, such as a Uint8Array");
}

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
    // The engine's own UTF-8, with a character for each byte.
    const binary = unescape(encodeURIComponent(String(text).toWellFormed()));
    const bytes = new Uint8Array(binary.length);
    for (let at = 0; at < binary.length; at++) bytes[at] = binary.charCodeAt(at);
    return bytes;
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

/** @type {Decode} */
function fromUtf16(bytes, invalid) {
  const units = Array.from({ length: bytes.length >> 1 }, (_, at) => bytes[2 * at] | (bytes[2 * at + 1] << 8));
  if (units[units.length - 1] >> 10 === 0x36) units.pop();
  return [textOf(units).replace(/\p{Surrogate}/gu, () => String.fromCharCode(invalid())), 2 * units.length];
}

/** @type {Record<string, string>} */
const ENCODINGS = { "utf-8": "utf-8", utf8: "utf-8", "unicode-1-1-utf-8": "utf-8", "utf-16": "utf-16le", "utf-16le": "utf-16le" };

export class TextDecoder {
  #rest = new Uint8Array();
  #hasBegun = false;

  constructor(label = "utf-8", { fatal = false, ignoreBOM = false } = {}) {
    this.encoding = ENCODINGS[String(label).trim().toLowerCase()];
    if (!this.encoding) throw new RangeError(`TextDecoder has no encoding '${label}' here: use utf-8, utf-16le, or a package`);
    this.fatal = Boolean(fatal);
    this.ignoreBOM = Boolean(ignoreBOM);
  }

  /** @param {unknown} source */
  decode(source = new Uint8Array(), { stream = false } = {}) {
    const bytes = this.#rest.length > 0 ? Uint8Array.from([...this.#rest, ...bytesOf(source)]) : bytesOf(source);
    const dropsMark = !this.#hasBegun && !this.ignoreBOM;
    [this.#rest, this.#hasBegun] = [new Uint8Array(), false];
    const invalid = () => {
      if (this.fatal) throw new TypeError(`The encoded data was not valid for encoding ${this.encoding}`);
      return 0xfffd;
    };
    let [text, used] = (this.encoding === "utf-8" ? fromUtf8 : fromUtf16)(bytes, invalid);
    if (stream) [this.#rest, this.#hasBegun] = [bytes.slice(used), !dropsMark || used > 0];
    else if (used < bytes.length) text += String.fromCharCode(invalid());
    return dropsMark && text[0] === "\ufeff" ? text.slice(1) : text;
  }
}
