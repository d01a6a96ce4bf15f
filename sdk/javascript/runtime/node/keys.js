// The secret keys of `node:crypto`.

import { CryptoKey, secretOf } from "../web/crypto-key.js";
import { asBuffer, bytesOfArgument } from "./buffer.js";
import { coded, wrongType } from "./errors.js";
import { areEqual } from "./primitives.js";

export class KeyObject {
  #bytes;

  /** @param {Uint8Array} bytes */
  constructor(bytes) {
    this.#bytes = bytes.slice();
  }

  /** @param {unknown} key */
  static from(key) {
    if (!(key instanceof CryptoKey)) throw wrongType("key", "an instance of CryptoKey", key);
    return new KeyObject(secretOf(key));
  }

  get type() {
    return "secret";
  }

  get symmetricKeySize() {
    return this.#bytes.length;
  }

  get [Symbol.toStringTag]() {
    return "KeyObject";
  }

  export({ format = "buffer" } = {}) {
    if (format === "buffer") return asBuffer(this.#bytes.slice());
    if (format === "jwk") return { kty: "oct", k: asBuffer(this.#bytes).toString("base64url") };
    throw coded(
      TypeError,
      "ERR_INVALID_ARG_VALUE",
      `The property 'options.format' must be 'buffer' or 'jwk'. Received '${format}'`,
    );
  }

  /** @param {KeyObject} other */
  equals(other) {
    return areEqual(this.#bytes, other.#bytes);
  }
}

/** Returns a copy of the bytes of a key in any form. @param {string} name @param {unknown} key @param {unknown} [encoding] */
export function bytesOfKey(name, key, encoding) {
  if (key instanceof CryptoKey) return secretOf(key).slice();
  return bytesOfArgument(name, key instanceof KeyObject ? key.export() : key, encoding).slice();
}
