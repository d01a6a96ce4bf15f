// `node:string_decoder`. Its package accepts only a Buffer, whereas Node.js accepts any view and strings. It also lacks base64url.

import { library } from "../libraries.js";
import { asBuffer, bytesOfArgument } from "./buffer.js";

const { StringDecoder: Packaged } = library("string_decoder");

const toUrlAlphabet = (/** @type {string} */ base64) => base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");

/** Packages inherit from it by calling it, so it is not a class. @this {any} @param {string} [encoding] */
export function StringDecoder(encoding) {
  const isBase64Url = encoding?.toLowerCase() === "base64url";
  Packaged.call(this, isBase64Url ? "base64" : encoding);

  const [write, end] = [this.write.bind(this), this.end.bind(this)];
  this.write = (/** @type {unknown} */ chunk) => {
    if (typeof chunk === "string") return chunk;

    const text = write(asBuffer(bytesOfArgument("buf", chunk)));
    return isBase64Url ? toUrlAlphabet(text) : text;
  };

  if (isBase64Url) {
    this.encoding = "base64url";
    this.end = (/** @type {unknown} */ chunk) => toUrlAlphabet(end(chunk));
  }
}
StringDecoder.prototype = Packaged.prototype;
