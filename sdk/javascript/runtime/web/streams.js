// The web streams, and those that encode and decode text.

import { TextDecoder, encodeUtf8 } from "../encoding.js";
import { library } from "../libraries.js";
import { converting } from "./converting.js";

export const {
  ByteLengthQueuingStrategy,
  CountQueuingStrategy,
  ReadableByteStreamController,
  ReadableStream,
  ReadableStreamBYOBReader,
  ReadableStreamBYOBRequest,
  ReadableStreamDefaultController,
  ReadableStreamDefaultReader,
  TransformStream,
  TransformStreamDefaultController,
  WritableStream,
  WritableStreamDefaultController,
  WritableStreamDefaultWriter,
} = library("web-streams-polyfill");

export class TextEncoderStream {
  encoding = "utf-8";

  constructor() {
    // A chunk may end between the halves of a surrogate pair.
    let held = "";

    /** @param {unknown} chunk */
    function convert(chunk) {
      const text = held + String(chunk);
      held = /[\ud800-\udbff]/.test(text.slice(-1)) ? text.slice(-1) : "";
      return encodeUtf8(text.slice(0, text.length - held.length));
    }
    Object.assign(
      this,
      converting(convert, () => encodeUtf8(held)),
    );
  }
}

export class TextDecoderStream {
  /** @param {string} [label] @param {{ fatal?: boolean, ignoreBOM?: boolean }} [options] */
  constructor(label, options) {
    const decoder = new TextDecoder(label, options);
    const { encoding, fatal, ignoreBOM } = decoder;
    const ends = converting(
      (chunk) => decoder.decode(chunk, { stream: true }),
      () => decoder.decode(),
    );
    Object.assign(this, { encoding, fatal, ignoreBOM }, ends);
  }
}
