// `crypto` and `Math.random`. The engine's own generator has the seed of the runtime's snapshot in every instance.

import { bytesOf } from "./encoding.js";
import { ask } from "./services.js";

/** The limit of `getRandomValues` in its specification. */
const RANDOM_BYTES_MAX = 65_536;

const randomBytes = (/** @type {number} */ count) => Uint8Array.fromBase64(ask("random", count));

/** The state of the generator sfc32. */
let [a, b, c, counter] = [0, 0, 0, 0];
let isSeeded = false;

/** Makes `Math.random` take a new seed from the host. */
export function forgetSeed() {
  isSeeded = false;
}

function next() {
  const result = (a + b + counter) | 0;
  counter = (counter + 1) | 0;
  a = b ^ (b >>> 9);
  b = (c + (c << 3)) | 0;
  c = (((c << 21) | (c >>> 11)) + result) | 0;
  return result;
}

export function random() {
  if (!isSeeded) [a, b, c, counter] = new Int32Array(randomBytes(16).buffer);
  isSeeded = true;
  return ((next() >>> 5) * 2 ** 26 + (next() >>> 6)) / 2 ** 53;
}

const ONLY_DIGESTS = ["encrypt", "decrypt", "sign", "verify", "generateKey", "importKey", "exportKey", "deriveKey", "deriveBits"];

export const crypto = {
  /** @param {ArrayBufferView} array */
  getRandomValues(array) {
    if (!/Int|Uint/.test(Reflect.get(Object(array), Symbol.toStringTag))) {
      throw new DOMException("getRandomValues() takes an array of integers, such as a Uint8Array", "TypeMismatchError");
    }
    if (array.byteLength > RANDOM_BYTES_MAX) {
      throw new DOMException(`getRandomValues() fills at most ${RANDOM_BYTES_MAX} bytes`, "QuotaExceededError");
    }
    bytesOf(array).set(randomBytes(array.byteLength));
    return array;
  },

  randomUUID() {
    const bytes = randomBytes(16);
    [bytes[6], bytes[8]] = [(bytes[6] & 0x0f) | 0x40, (bytes[8] & 0x3f) | 0x80];
    return bytes.toHex().replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  },

  subtle: {
    /** @param {string | { name: string }} algorithm @param {unknown} data */
    digest: (algorithm, data) =>
      new Promise((resolve) => {
        const name = String(typeof algorithm === "object" ? algorithm.name : algorithm).toUpperCase();
        if (!/^SHA-(1|256|384|512)$/.test(name)) throw new DOMException("Unrecognized algorithm name", "NotSupportedError");
        resolve(Uint8Array.fromBase64(ask("digest", [name, bytesOf(data).toBase64()])).buffer);
      }),
    ...Object.fromEntries(
      ONLY_DIGESTS.map((name) => [
        name,
        () =>
          Promise.reject(
            new TypeError(`crypto.subtle has only digest() here: for ${name}(), use a package such as @noble/hashes`),
          ),
      ]),
    ),
  },
};
