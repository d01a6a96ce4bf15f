// `crypto.subtle`, without public keys.

import { TextDecoder, bytesOf, concatenated, encodeUtf8 } from "../encoding.js";
import { BLOCK_BYTES, BlockMode, CounterMode, GaloisCounterMode } from "../node/aes.js";
import * as primitives from "../node/primitives.js";
import { fillRandomly } from "../random.js";
import { secretOf } from "./crypto-key.js";
import { algorithmsFor, exportKey, hashOf, importKey, keyBitsOf, nameOf } from "./key-formats.js";

/** @typedef {import("./crypto-key.js").CryptoKey} Key */

const TAG_BITS = [32, 64, 96, 104, 112, 120, 128];

/** @param {string} message */
const operationError = (message) => new DOMException(message, "OperationError");

/**
 * Returns the secret of a key, if the key allows a usage with an algorithm.
 * @param {Key} key @param {unknown} algorithm @param {string} usage
 */
function secretFor(key, algorithm, usage) {
  const name = nameOf(algorithm, algorithmsFor(usage));
  const secret = secretOf(key);
  if (key.algorithm.name === name && key.usages.includes(usage)) return secret;
  throw new DOMException(
    `The requested operation is not valid for the provided key: ${usage} with ${name}`,
    "InvalidAccessError",
  );
}

/** @param {Uint8Array} secret @param {any} algorithm @param {Uint8Array} data @param {boolean} decrypts */
function applyGcm(secret, { iv, additionalData, tagLength = 128 }, data, decrypts) {
  const nonce = bytesOf(iv);
  if (nonce.length === 0) throw operationError("algorithm.iv must not be empty");
  if (!TAG_BITS.includes(tagLength)) throw operationError(`${tagLength} is not a valid AES-GCM tag length`);

  const tagBytes = tagLength / 8;
  const mode = new GaloisCounterMode(secret, nonce, decrypts);
  if (additionalData !== undefined) mode.authenticate(bytesOf(additionalData));
  if (!decrypts) return concatenated([applyMode(mode, data), /** @type {Uint8Array} */ (mode.tag).subarray(0, tagBytes)]);

  if (data.length < tagBytes) throw operationError("The provided data is too small");
  mode.tag = data.subarray(-tagBytes);
  return applyMode(mode, data.subarray(0, -tagBytes));
}

/** @param {BlockMode | CounterMode | GaloisCounterMode} mode @param {Uint8Array} data */
function applyMode(mode, data) {
  try {
    return concatenated([mode.update(data), mode.final()]);
  } catch {
    throw operationError("The operation failed for an operation-specific reason");
  }
}

/** @param {string} name @param {unknown} source */
function blockOf(name, source) {
  const bytes = bytesOf(source);
  if (bytes.length !== BLOCK_BYTES) throw operationError(`algorithm.${name} must contain exactly ${BLOCK_BYTES} bytes`);
  return bytes;
}

/**
 * @param {"encrypt" | "decrypt" | "wrapKey" | "unwrapKey"} usage @param {any} algorithm @param {Key} key @param {unknown} source
 */
function applyCipher(usage, algorithm, key, source) {
  const secret = secretFor(key, algorithm, usage);
  const data = bytesOf(source);
  const decrypts = usage === "decrypt" || usage === "unwrapKey";
  if (key.algorithm.name === "AES-GCM") return applyGcm(secret, algorithm, data, decrypts);
  if (key.algorithm.name === "AES-CBC") return applyMode(new BlockMode(secret, blockOf("iv", algorithm.iv), decrypts), data);

  const { counter, length } = algorithm;
  if (!Number.isInteger(length) || length < 1 || length > BLOCK_BYTES * 8)
    throw operationError("algorithm.length must be from 1 to 128");
  if (Math.ceil(data.length / BLOCK_BYTES) > 2 ** length)
    throw operationError("the counter would repeat: raise algorithm.length");
  return applyMode(new CounterMode(secret, blockOf("counter", counter), length), data);
}

/** @param {"deriveBits" | "deriveKey"} usage @param {any} algorithm @param {Key} key @param {number} bits */
function derive(usage, algorithm, key, bits) {
  const secret = secretFor(key, algorithm, usage);
  const hash = hashOf(algorithm.hash);
  const salt = bytesOf(algorithm.salt);
  if (!Number.isInteger(bits) || bits < 0 || bits % 8 !== 0) throw operationError("length must be a multiple of 8");

  if (key.algorithm.name === "HKDF") {
    if (bits / 8 > 255 * primitives.DIGEST_BYTES[hash]) throw operationError("length is too large for the hash function");
    return primitives.hkdf(hash, secret, salt, bytesOf(algorithm.info), bits / 8);
  }

  const rounds = Math.trunc(algorithm.iterations);
  if (!(rounds >= 1)) throw operationError("iterations must be at least 1");
  return primitives.pbkdf2(hash, secret, salt, rounds, bits / 8);
}

/** @param {"sign" | "verify"} usage @param {unknown} algorithm @param {Key} key @param {unknown} data */
function signature(usage, algorithm, key, data) {
  const secret = secretFor(key, algorithm, usage);
  return primitives.hmac(hashOf(key.algorithm.hash), secret, bytesOf(data));
}

/** @type {Record<string, (...given: any[]) => unknown>} */
const OPERATIONS = {
  importKey,
  exportKey,
  digest: (algorithm, data) => primitives.digest(hashOf(algorithm), bytesOf(data)).buffer,
  sign: (algorithm, key, data) => signature("sign", algorithm, key, data).buffer,
  verify: (algorithm, key, given, data) => primitives.areEqual(signature("verify", algorithm, key, data), bytesOf(given)),
  encrypt: (algorithm, key, data) => applyCipher("encrypt", algorithm, key, data).buffer,
  decrypt: (algorithm, key, data) => applyCipher("decrypt", algorithm, key, data).buffer,
  deriveBits: (algorithm, key, bits) => derive("deriveBits", algorithm, key, bits).buffer,

  deriveKey(algorithm, key, derivedAlgorithm, extractable, usages) {
    const secret = derive("deriveKey", algorithm, key, keyBitsOf(derivedAlgorithm));
    return importKey("raw", secret, derivedAlgorithm, extractable, usages);
  },

  generateKey(algorithm, extractable, usages) {
    const secret = fillRandomly(new Uint8Array(keyBitsOf(algorithm) / 8));
    return importKey("raw", secret, algorithm, extractable, usages);
  },

  wrapKey(format, key, wrappingKey, algorithm) {
    const exported = exportKey(format, key);
    const data = format === "jwk" ? encodeUtf8(JSON.stringify(exported)) : exported;
    return applyCipher("wrapKey", algorithm, wrappingKey, data).buffer;
  },

  unwrapKey(format, wrapped, wrappingKey, algorithm, keyAlgorithm, extractable, usages) {
    const bytes = applyCipher("unwrapKey", algorithm, wrappingKey, wrapped);
    const data = format === "jwk" ? JSON.parse(new TextDecoder().decode(bytes)) : bytes;
    return importKey(format, data, keyAlgorithm, extractable, usages);
  },
};

/** Results and errors arrive through promises. */
export const subtle = Object.fromEntries(
  Object.entries(OPERATIONS).map(([name, operation]) => [name, async (/** @type {unknown[]} */ ...given) => operation(...given)]),
);
