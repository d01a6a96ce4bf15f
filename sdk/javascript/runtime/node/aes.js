// The modes of AES, for messages that arrive in parts. They keep the position and the padding, and the services do the rest.

import { concatenated } from "../encoding.js";
import { coded } from "./errors.js";
import { aes, areEqual } from "./primitives.js";

export const BLOCK_BYTES = 16;

const EMPTY = new Uint8Array();

/** CBC, or ECB if there is no initialization vector. The padding is that of PKCS #7. */
export class BlockMode {
  #key;
  #previous;
  #decrypts;
  /** @type {Uint8Array} */
  #held = EMPTY;
  hasPadding = true;

  /** @param {Uint8Array} key @param {Uint8Array | undefined} iv @param {boolean} decrypts */
  constructor(key, iv, decrypts) {
    this.#key = key;
    this.#previous = iv;
    this.#decrypts = decrypts;
  }

  /** @param {Uint8Array} data */
  update(data) {
    const all = concatenated([this.#held, data]);
    let length = all.length - (all.length % BLOCK_BYTES);
    // The last block may be the one with the padding.
    if (this.#decrypts && this.hasPadding && length === all.length) length = Math.max(0, length - BLOCK_BYTES);

    this.#held = all.slice(length);
    return this.#process(all.subarray(0, length));
  }

  final() {
    const held = this.#held;
    if (this.hasPadding && !this.#decrypts) {
      const block = new Uint8Array(BLOCK_BYTES).fill(BLOCK_BYTES - held.length);
      block.set(held);
      return this.#process(block);
    }

    const isWhole = held.length === BLOCK_BYTES || (held.length === 0 && !this.hasPadding);
    if (!isWhole) throw coded(Error, "ERR_OSSL_WRONG_FINAL_BLOCK_LENGTH", "wrong final block length");

    const block = this.#process(held);
    if (!this.hasPadding) return block;

    const count = block[BLOCK_BYTES - 1];
    const isPadded = count >= 1 && count <= BLOCK_BYTES && areEqual(block.subarray(-count), new Uint8Array(count).fill(count));
    if (!isPadded) throw coded(Error, "ERR_OSSL_BAD_DECRYPT", "bad decrypt");
    return block.slice(0, -count);
  }

  /** @param {Uint8Array} blocks */
  #process(blocks) {
    if (blocks.length === 0) return new Uint8Array();

    const output = aes(this.#key, { [this.#decrypts ? "decrypt" : "encrypt"]: this.#previous?.toBase64() ?? null }, blocks);
    if (this.#previous) this.#previous = (this.#decrypts ? blocks : output).slice(-BLOCK_BYTES);
    return output;
  }
}

export class CounterMode {
  #key;
  #counter;
  #counterBits;
  #offset = 0;

  /** @param {Uint8Array} key @param {Uint8Array} counter @param {number} counterBits */
  constructor(key, counter, counterBits) {
    this.#key = key;
    this.#counter = counter.toBase64();
    this.#counterBits = counterBits;
  }

  /** @param {Uint8Array} data */
  update(data) {
    const output = aes(this.#key, { ctr: [this.#counter, this.#counterBits, this.#offset] }, data);
    this.#offset += data.length;
    return output;
  }

  final() {
    return new Uint8Array();
  }
}

export class GaloisCounterMode {
  #key;
  #nonce;
  #decrypts;
  #offset = 0;
  /** @type {Uint8Array[]} */
  #additional = [];
  /** @type {Uint8Array[]} */
  #ciphertext = [];
  /** Encryption sets it at the end. Decryption needs it by then, and accepts a prefix. @type {Uint8Array | undefined} */
  tag;

  /** @param {Uint8Array} key @param {Uint8Array} nonce @param {boolean} decrypts */
  constructor(key, nonce, decrypts) {
    this.#key = key;
    this.#nonce = nonce.toBase64();
    this.#decrypts = decrypts;
  }

  /** @param {Uint8Array} data */
  authenticate(data) {
    if (this.#offset > 0) throw coded(Error, "ERR_CRYPTO_INVALID_STATE", "Invalid state for operation setAAD");
    this.#additional.push(data.slice());
  }

  /** @param {Uint8Array} data */
  update(data) {
    const output = aes(this.#key, { gcm: [this.#nonce, this.#offset] }, data);
    this.#offset += data.length;
    this.#ciphertext.push((this.#decrypts ? data : output).slice());
    return output;
  }

  final() {
    const additional = concatenated(this.#additional).toBase64();
    const tag = aes(this.#key, { gcmTag: [this.#nonce, additional] }, concatenated(this.#ciphertext));

    if (!this.#decrypts) this.tag = tag;
    else if (!this.tag || !areEqual(this.tag, tag.subarray(0, this.tag.length))) {
      throw new Error("Unsupported state or unable to authenticate data");
    }
    return new Uint8Array();
  }
}
