// `crypto` and `Math.random`. The engine's own generator has the seed of the runtime's snapshot in every instance.

import { warn } from "./console.js";
import { bytesOf } from "./encoding.js";
import { lazyModule } from "./libraries.js";
import { ask } from "./services.js";

/** The limit of `getRandomValues` in its specification. */
const RANDOM_BYTES_MAX = 65_536;

const randomBytes = (/** @type {number} */ count) => Uint8Array.fromBase64(ask("random", count));

/** @typedef {(error: Error) => boolean} StackTest Tells from an error's stack whether the application's own code is running. */

/** @type {StackTest | undefined} */
let isOwnCall;

/**
 * Starts or ends the time in which the host's random bytes are constant. Many packages take some when they are imported, which
 * the application cannot change, so only its own calls get a warning.
 * @param {StackTest | undefined} test
 */
export function watchRandomness(test) {
  isOwnCall = test;
}

function warnAboutOwnCallWhileLoading() {
  if (isOwnCall?.(new Error())) {
    isOwnCall = undefined;
    warn(
      "random values that are made while the application loads are the same for everybody: " +
        "make keys, nonces and IDs inside a function, or pass a key as a secret",
    );
  }
}

/** @param {number} count */
function secretBytes(count) {
  warnAboutOwnCallWhileLoading();
  return randomBytes(count);
}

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
  if (isOwnCall) warnAboutOwnCallWhileLoading();
  if (!isSeeded) [a, b, c, counter] = new Int32Array(randomBytes(16).buffer);
  isSeeded = true;
  return ((next() >>> 5) * 2 ** 26 + (next() >>> 6)) / 2 ** 53;
}

/** Fills an array of any length, and returns it. @param {Uint8Array} bytes */
export function fillRandomly(bytes) {
  for (let at = 0; at < bytes.length; at += RANDOM_BYTES_MAX)
    bytes.set(secretBytes(Math.min(RANDOM_BYTES_MAX, bytes.length - at)), at);
  return bytes;
}

export const crypto = {
  /** @param {ArrayBufferView} array */
  getRandomValues(array) {
    if (!/Int|Uint/.test(Reflect.get(Object(array), Symbol.toStringTag))) {
      throw new DOMException("getRandomValues() takes an array of integers, such as a Uint8Array", "TypeMismatchError");
    }
    if (array.byteLength > RANDOM_BYTES_MAX) {
      throw new DOMException(`getRandomValues() fills at most ${RANDOM_BYTES_MAX} bytes`, "QuotaExceededError");
    }
    fillRandomly(bytesOf(array));
    return array;
  },

  randomUUID() {
    const bytes = secretBytes(16);
    [bytes[6], bytes[8]] = [(bytes[6] & 0x0f) | 0x40, (bytes[8] & 0x3f) | 0x80];
    return bytes.toHex().replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  },

  get subtle() {
    return lazyModule("web/subtle.js").subtle;
  },

  // A program may have brought its own, when this one had only `digest`.
  set subtle(value) {
    Object.defineProperty(this, "subtle", { value, writable: true, enumerable: true, configurable: true });
  },
};
