// Uses of `Buffer` and of the other ways to decode text.

import { Buffer, isUtf8 } from "node:buffer";
import { StringDecoder } from "node:string_decoder";

import { attempt, bytes, split, text } from "./inputs.js";

const ENCODINGS = ["utf8", "UTF-8", "utf16le", "ucs2", "latin1", "binary", "ascii", "hex", "base64", "base64url", undefined];

const NUMBERS = ["UInt8", "Int8", "UInt16LE", "Uint16BE", "Int16BE", "UInt32BE", "Int32LE", "FloatBE", "DoubleLE"];

/** Node.js reads only the low byte of a character in hex and base64. */
function textFor(random, encoding) {
  const isDigits = /hex|base64/.test(encoding);
  return isDigits ? text(random).replace(/[^\n -~]/g, "") : text(random);
}

export const USES = {
  bufferFromText(random) {
    const encoding = random.pick(ENCODINGS);
    const valid = bytes(random).toString(encoding);
    return [Buffer.from(textFor(random, encoding), encoding), Buffer.from(valid, encoding), Buffer.byteLength(valid, encoding)];
  },

  bufferToText(random) {
    const { below, pick } = random;
    const buffer = pick([bytes(random), Buffer.from(text(random))]);
    const range = pick([[], [below(9) - 2], [below(9), below(40) - 2]]);
    return [
      buffer.toString(pick(ENCODINGS), ...range),
      `${buffer}`,
      isUtf8(buffer),
      attempt(() => Buffer.from("a").toString("utf7")),
    ];
  },

  bufferWriting(random) {
    const { below, pick } = random;
    const [buffer, encoding] = [Buffer.alloc(12), pick(ENCODINGS.slice(0, -1))];
    const place = pick([[], [below(14)], [below(12), below(12)]]);
    const written = attempt(() => buffer.write(textFor(random, encoding), ...place, encoding));
    return [written, buffer, Buffer.alloc(7, pick([1, "aé", Uint8Array.of(1, 2)])), Buffer.alloc(5, "_-8", "base64url")];
  },

  bufferNumbers(random) {
    const { below, pick } = random;
    const [buffer, type] = [bytes(random, 16), pick(NUMBERS)];
    return [
      attempt(() => buffer[`read${type}`](below(18))),
      attempt(() => buffer[`write${type}`](pick([0, -1, 200, 70_000, 1.5]), below(18))),
      buffer.readBigInt64BE(below(8)),
      buffer.readUIntLE(below(8), 1 + below(6)),
      buffer.writeBigUInt64LE(BigInt(below(2 ** 30)) ** 2n, 3),
      buffer.swap16(),
    ];
  },

  bufferParts(random) {
    const { below, pick } = random;
    const buffer = Buffer.from(text(random, 20));
    const plain = Uint8Array.from(buffer.subarray(below(9), below(12)));
    const wanted = pick([plain, "é", "a", 97, ""]);
    const target = new Uint8Array(8);
    const view = buffer.slice(1, -1).fill(below(256), 0, 0);
    return [
      [
        buffer.indexOf(wanted),
        buffer.indexOf(wanted, below(9) - 3),
        buffer.lastIndexOf(wanted, pick([undefined, below(50) - 25])),
        buffer.includes(wanted),
      ],
      [buffer.equals(plain), buffer.compare(plain), Buffer.compare(plain, buffer), buffer.copy(target, below(4)), [...target]],
      [Buffer.concat([buffer, plain]), Buffer.concat([plain, buffer], below(30)), view, view.buffer === buffer.buffer],
      [Buffer.isBuffer(view), Buffer.isBuffer(buffer.subarray(1)), Buffer.isBuffer(plain), buffer instanceof Uint8Array],
      [Buffer.from(JSON.parse(JSON.stringify(buffer))), Buffer.from(Uint16Array.of(258)), Buffer.from(target.buffer, 2, 3)],
      [structuredClone(buffer).constructor.name, attempt(() => Buffer.from(7)), ["a", "b"].map(Buffer.from)],
    ];
  },

  stringDecoder(random) {
    const decoder = new StringDecoder(random.pick(["utf8", "utf16le", "latin1", "hex", "base64", "base64url"]));
    const parts = split(random, Buffer.from(text(random).toWellFormed(), decoder.encoding === "utf16le" ? "utf16le" : "utf8"));
    return parts.map((part) => decoder.write(Uint8Array.from(part))).join("") + decoder.end();
  },

  bigEndianText: (random) => new TextDecoder("utf-16be").decode(Buffer.from(text(random), "utf16le").swap16()),

  // Releases of Node.js disagree about the bytes from 0x80 to 0x9f.
  westernText: (random) => new TextDecoder(random.pick(["latin1", "ascii"])).decode(bytes(random).map((byte) => byte | 0x20)),
};
