// `node:crypto`, without public keys.

import { bytesOf } from "../encoding.js";
import { crypto as webcrypto, fillRandomly } from "../random.js";
import { asBuffer, bytesOfArgument } from "./buffer.js";
import { CIPHERS, Cipher } from "./ciphers.js";
import { callBack, checkedInteger, coded, lacking, wrongType } from "./errors.js";
import { HASHES, Hash, hashOf, outputOf } from "./hashes.js";
import { KeyObject, bytesOfKey } from "./keys.js";
import * as primitives from "./primitives.js";

const INT32_MAX = 2 ** 31 - 1;
const RANDOM_INT_BYTES = 6;
const SCRYPT_DEFAULTS = { n: 16_384, r: 8, p: 1, memoryBytesMax: 32 * 1024 * 1024 };

const WITH_PUBLIC_KEYS = [
  "Certificate",
  "DiffieHellman",
  "ECDH",
  "Sign",
  "Verify",
  "X509Certificate",
  "createDiffieHellman",
  "createECDH",
  "createPrivateKey",
  "createPublicKey",
  "createSign",
  "createVerify",
  "diffieHellman",
  "generateKeyPair",
  "generateKeyPairSync",
  "generatePrime",
  "generatePrimeSync",
  "getDiffieHellman",
  "privateDecrypt",
  "privateEncrypt",
  "publicDecrypt",
  "publicEncrypt",
  "sign",
  "verify",
];

/** @param {string} name @param {unknown} value */
function bytesOfBinary(name, value) {
  if (typeof value === "string") throw wrongType(name, "an instance of ArrayBuffer, Buffer, TypedArray or DataView", value);
  return bytesOfArgument(name, value);
}

/** @param {unknown} size */
const randomBytes = (size) => asBuffer(fillRandomly(new Uint8Array(checkedInteger("size", size, 0, INT32_MAX))));

/** The offset and the size count items. @param {any} target @param {number} [size] */
function randomFillSync(target, offset = 0, size) {
  const bytes = bytesOfBinary("buffer", target);
  const itemBytes = target.BYTES_PER_ELEMENT ?? 1;
  const count = bytes.length / itemBytes;
  checkedInteger("offset", offset, 0, count);
  const end = offset + checkedInteger("size", size ?? count - offset, 0, count - offset);

  fillRandomly(bytes.subarray(offset * itemBytes, end * itemBytes));
  return target;
}

/** @param {number[]} limits `max`, or `min` and `max`. */
function randomInt(...limits) {
  const [min, max] = limits.length < 2 ? [0, limits[0]] : limits;
  const valueCount = 256 ** RANDOM_INT_BYTES;
  checkedInteger("min", min, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
  checkedInteger("max", max, min + 1, Math.min(min + valueCount - 1, Number.MAX_SAFE_INTEGER));

  // Values beyond the last whole multiple of the range would favour the low results.
  const range = max - min;
  for (;;) {
    const value = randomBytes(RANDOM_INT_BYTES).readUIntBE(0, RANDOM_INT_BYTES);
    if (value < valueCount - (valueCount % range)) return min + (value % range);
  }
}

/** @param {unknown} password @param {unknown} salt @param {unknown} rounds @param {unknown} length @param {unknown} algorithm */
function pbkdf2Sync(password, salt, rounds, length, algorithm) {
  const derived = primitives.pbkdf2(
    hashOf(algorithm),
    bytesOfArgument("password", password),
    bytesOfArgument("salt", salt),
    checkedInteger("iterations", rounds, 1, INT32_MAX),
    checkedInteger("keylen", length, 0, INT32_MAX),
  );
  return asBuffer(derived);
}

/**
 * @param {unknown} password @param {unknown} salt @param {unknown} length @param {import("node:crypto").ScryptOptions} [options]
 */
function scryptSync(password, salt, length, options = {}) {
  const n = checkedInteger("N", options.N || options.cost || SCRYPT_DEFAULTS.n, 1, INT32_MAX);
  const r = checkedInteger("r", options.r || options.blockSize || SCRYPT_DEFAULTS.r, 1, INT32_MAX);
  const p = checkedInteger("p", options.p || options.parallelization || SCRYPT_DEFAULTS.p, 1, INT32_MAX);

  const invalid = (/** @type {string} */ reason) =>
    coded(RangeError, "ERR_CRYPTO_INVALID_SCRYPT_PARAMS", `Invalid scrypt params: ${reason}`);
  if (n < 2 || (n & (n - 1)) !== 0) throw invalid("N must be a power of two");
  if (128 * r * (n + p + 2) > (options.maxmem || SCRYPT_DEFAULTS.memoryBytesMax))
    throw invalid("memory limit exceeded: raise maxmem");

  const inputs = /** @type {const} */ ([bytesOfArgument("password", password), bytesOfArgument("salt", salt)]);
  return asBuffer(primitives.scrypt(...inputs, { n, r, p }, checkedInteger("keylen", length, 0, INT32_MAX)));
}

/** @param {unknown} algorithm @param {unknown} key @param {unknown} salt @param {unknown} info @param {unknown} length */
function hkdfSync(algorithm, key, salt, info, length) {
  const hash = hashOf(algorithm);
  const derived = primitives.hkdf(
    hash,
    bytesOfKey("ikm", key),
    bytesOfArgument("salt", salt),
    bytesOfArgument("info", info),
    checkedInteger("length", length, 0, 255 * primitives.DIGEST_BYTES[hash]),
  );
  return derived.buffer;
}

/** @param {string} type @param {{ length: number }} options The length is in bits. */
function generateKeySync(type, { length }) {
  const isValid = type === "aes" ? [128, 192, 256].includes(length) : type === "hmac";
  if (!isValid)
    throw coded(TypeError, "ERR_INVALID_ARG_VALUE", "a key is of type 'hmac', or of type 'aes' with 128, 192 or 256 bits");
  return new KeyObject(bytesOf(randomBytes(checkedInteger("options.length", length, 8, INT32_MAX) >> 3)));
}

/** @param {unknown} one @param {unknown} other */
function timingSafeEqual(one, other) {
  const [first, second] = [bytesOfBinary("buf1", one), bytesOfBinary("buf2", other)];
  if (first.length !== second.length) {
    throw coded(RangeError, "ERR_CRYPTO_TIMING_SAFE_EQUAL_LENGTH", "Input buffers must have the same byte length");
  }
  return primitives.areEqual(first, second);
}

/** Returns the form of a function that takes a callback last. @param {(...given: any[]) => unknown} compute */
function withCallback(compute) {
  return (/** @type {unknown[]} */ ...given) => {
    const callback = given.pop();
    // As in Node.js, wrong arguments throw at once.
    const result = compute(...given);
    callBack(callback, () => result);
  };
}

/** @param {(...given: any[]) => unknown} compute */
function withOptionalCallback(compute) {
  return (/** @type {unknown[]} */ ...given) => (typeof given.at(-1) === "function" ? withCallback(compute) : compute)(...given);
}

/** @param {boolean} decrypts */
function creatingCiphers(decrypts) {
  /** @type {(algorithm: unknown, key: unknown, iv: unknown, options?: { authTagLength?: number }) => Cipher} */
  return (algorithm, key, iv, options) => new Cipher(algorithm, key, iv, options, decrypts);
}

export const crypto = {
  createHash: (/** @type {unknown} */ algorithm) => new Hash(hashOf(algorithm)),
  /** @param {unknown} algorithm @param {unknown} key @param {{ encoding?: string }} [options] */
  createHmac: (algorithm, key, options) => new Hash(hashOf(algorithm), bytesOfKey("key", key, options?.encoding)),
  /** @param {unknown} algorithm @param {unknown} data */
  hash: (algorithm, data, encoding = "hex") =>
    outputOf(primitives.digest(hashOf(algorithm), bytesOfArgument("input", data)), encoding),
  getHashes: () => [...HASHES],
  timingSafeEqual,

  createCipheriv: creatingCiphers(false),
  createDecipheriv: creatingCiphers(true),
  getCiphers: () => [...CIPHERS],

  KeyObject,
  createSecretKey: (/** @type {unknown} */ key, /** @type {unknown} */ encoding) =>
    new KeyObject(bytesOfArgument("key", key, encoding)),
  generateKey: withCallback(generateKeySync),
  generateKeySync,
  hkdf: withCallback(hkdfSync),
  hkdfSync,
  pbkdf2: withCallback(pbkdf2Sync),
  pbkdf2Sync,
  scrypt: withCallback(scryptSync),
  scryptSync,

  getRandomValues: webcrypto.getRandomValues,
  randomBytes: withOptionalCallback(randomBytes),
  randomFill: withCallback(randomFillSync),
  randomFillSync,
  randomInt: withOptionalCallback(randomInt),
  randomUUID: webcrypto.randomUUID,

  webcrypto,
  get subtle() {
    return webcrypto.subtle;
  },
  constants: {},
  getCurves: () => [],
  getFips: () => 0,
  ...lacking("crypto", WITH_PUBLIC_KEYS, "it has no RSA or elliptic curves. Use HMAC, or a package such as @noble/curves"),
};
