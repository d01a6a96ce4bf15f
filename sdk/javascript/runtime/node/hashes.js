// The hashes and HMACs of `node:crypto`. They collect their input, and the services process it at the end.

import { concatenated } from "../encoding.js";
import { asBuffer, bytesOfArgument, isEncoding } from "./buffer.js";
import { coded, wrongType } from "./errors.js";
import { makeLazyTransform } from "./lazy-transform.js";
import { DIGEST_BYTES, digest, hmac } from "./primitives.js";

export const HASHES = Object.keys(DIGEST_BYTES);

/** Returns the services' name of a hash function, which OpenSSL spells in many ways. @param {unknown} algorithm */
export function hashOf(algorithm) {
  if (typeof algorithm !== "string") throw wrongType("algorithm", "of type string", algorithm);

  const name = algorithm
    .toLowerCase()
    .replace(/^rsa-/, "")
    .replace(/^sha2?-/, "sha");
  if (HASHES.includes(name)) return name;
  throw coded(
    Error,
    "ERR_CRYPTO_INVALID_DIGEST",
    `Digest method not supported: '${algorithm}'. The sandbox has ${HASHES.join(", ")}`,
  );
}

/** @param {Uint8Array} bytes @param {any} encoding */
export const outputOf = (bytes, encoding) => (isEncoding(encoding) ? asBuffer(bytes).toString(encoding) : asBuffer(bytes));

/** With a key, it is an HMAC. */
export class Hash {
  #hash;
  #key;
  /** @type {Uint8Array[]} */
  #parts = [];
  #isFinal = false;
  /** A stream has read the digest, and `digest` may still ask for it. @type {Uint8Array | undefined} */
  #result;

  /** @param {string} hash @param {Uint8Array} [key] */
  constructor(hash, key) {
    this.#hash = hash;
    this.#key = key;
  }

  /** @param {unknown} data @param {unknown} [encoding] */
  update(data, encoding) {
    this.#checkIsOpen();

    // The caller may reuse its buffer.
    const bytes = bytesOfArgument("data", data, encoding);
    this.#parts.push(typeof data === "string" ? bytes : bytes.slice());
    return this;
  }

  /** @param {unknown} [encoding] */
  digest(encoding) {
    this.#checkIsOpen();
    this.#isFinal = true;
    return outputOf(this.#computed(), encoding);
  }

  copy() {
    this.#checkIsOpen();

    const copy = new Hash(this.#hash, this.#key);
    copy.#parts = [...this.#parts];
    return copy;
  }

  /** @param {Uint8Array} chunk @param {string} _encoding @param {() => void} done */
  _transform(chunk, _encoding, done) {
    this.update(chunk);
    done();
  }

  /** @param {(error: null, output: Uint8Array) => void} done */
  _flush(done) {
    done(null, asBuffer(this.#computed()));
  }

  #computed() {
    const data = this.#parts.length === 1 ? this.#parts[0] : concatenated(this.#parts);
    this.#parts = [];
    return (this.#result ??= this.#key ? hmac(this.#hash, this.#key, data) : digest(this.#hash, data));
  }

  #checkIsOpen() {
    if (this.#isFinal) throw coded(Error, "ERR_CRYPTO_HASH_FINALIZED", "Digest already called");
  }
}
makeLazyTransform(Hash);
