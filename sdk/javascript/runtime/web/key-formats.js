// Checks the algorithms and keys of `crypto.subtle`, and converts keys from and to the formats `raw` and `jwk`.

import { bytesOf } from "../encoding.js";
import { CryptoKey, secretOf } from "./crypto-key.js";

/**
 * The hash functions by their standard names, with their names in the services.
 * @type {Record<string, { hash: string, blockBits: number }>}
 */
const HASHES = {
  "SHA-1": { hash: "sha1", blockBits: 512 },
  "SHA-256": { hash: "sha256", blockBits: 512 },
  "SHA-384": { hash: "sha384", blockBits: 1024 },
  "SHA-512": { hash: "sha512", blockBits: 1024 },
};

const ENCRYPTING = ["encrypt", "decrypt", "wrapKey", "unwrapKey"];
const DERIVING = ["deriveKey", "deriveBits"];

/** What the keys of each algorithm can do. @type {Record<string, string[]>} */
const USAGES = {
  "AES-CBC": ENCRYPTING,
  "AES-CTR": ENCRYPTING,
  "AES-GCM": ENCRYPTING,
  HKDF: DERIVING,
  HMAC: ["sign", "verify"],
  PBKDF2: DERIVING,
};

const AES_KEY_BITS = [128, 192, 256];

/** Returns the standard name of an algorithm, which must be one of some. @param {any} algorithm @param {string[]} known */
export function nameOf(algorithm, known) {
  const given = typeof algorithm === "object" ? algorithm?.name : algorithm;
  if (given === undefined) throw new TypeError("an algorithm needs a name");

  const name = String(given).toUpperCase();
  if (known.includes(name)) return name;

  const advice = `use ${known.join(", ")}. The sandbox has no RSA or elliptic curves`;
  throw new DOMException(`Unrecognized algorithm name '${given}': ${advice}`, "NotSupportedError");
}

/** Returns the algorithms whose keys can have a usage. @param {string} usage */
export const algorithmsFor = (usage) => Object.keys(USAGES).filter((name) => USAGES[name].includes(usage));

/** @param {unknown} algorithm */
const hashNameOf = (algorithm) => nameOf(algorithm, Object.keys(HASHES));

/** Returns the services' name of a hash function. @param {unknown} algorithm */
export const hashOf = (algorithm) => HASHES[hashNameOf(algorithm)].hash;

/** Returns the length of a key that is generated or derived. @param {any} algorithm @returns {number} */
export function keyBitsOf(algorithm) {
  const name = nameOf(algorithm, [...algorithmsFor("encrypt"), "HMAC"]);
  const bits = name === "HMAC" ? (algorithm.length ?? HASHES[hashNameOf(algorithm.hash)].blockBits) : algorithm.length;

  const isValid = name === "HMAC" ? bits > 0 && bits % 8 === 0 : AES_KEY_BITS.includes(bits);
  if (!isValid) throw new DOMException(`a key of ${name} cannot have ${bits} bits`, "OperationError");
  return bits;
}

/** Returns the `algorithm` of a key. @param {string} name @param {any} algorithm @param {number} length In bits. */
function describe(name, algorithm, length) {
  if (USAGES[name] === DERIVING) return { name };

  if (name !== "HMAC") {
    if (!AES_KEY_BITS.includes(length)) throw new DOMException("Invalid key length", "DataError");
    return { name, length };
  }

  const hash = { name: hashNameOf(algorithm.hash) };
  if (length === 0) throw new DOMException("Zero-length key is not supported", "DataError");
  if ((algorithm.length ?? length) !== length) throw new DOMException("Invalid key length", "DataError");
  return { name, hash, length };
}

/** Returns the `alg` of a JSON Web Key. @param {any} algorithm */
function jwkAlgorithmOf({ name, hash, length }) {
  return name === "HMAC" ? `HS${hash.name.slice("SHA-".length)}` : `A${length}${name.slice("AES-".length)}`;
}

/** @param {any} jwk @param {boolean} extractable @param {string[]} usages */
function secretOfJwk(jwk, extractable, usages) {
  if (jwk?.kty !== "oct" || typeof jwk.k !== "string") throw new DOMException('Invalid JWK "kty" or "k" Parameter', "DataError");
  if (jwk.ext === false && extractable) throw new DOMException('JWK "ext" Parameter and extractable mismatch', "DataError");
  if (jwk.key_ops && !usages.every((usage) => jwk.key_ops.includes(usage))) {
    throw new DOMException("Key operations and usage mismatch", "DataError");
  }
  return Uint8Array.fromBase64(jwk.k, { alphabet: "base64url" });
}

/** @param {string} format */
function checkFormat(format) {
  if (format === "raw" || format === "jwk") return;
  throw new DOMException(`a secret key has the format raw or jwk, and not ${format}`, "NotSupportedError");
}

/**
 * @param {string} format @param {any} data @param {unknown} algorithm @param {boolean} extractable
 * @param {Iterable<string>} wantedUsages
 */
export function importKey(format, data, algorithm, extractable, wantedUsages) {
  const name = nameOf(algorithm, Object.keys(USAGES));
  checkFormat(format);

  const usages = [...new Set(wantedUsages)];
  if (usages.length === 0 || !usages.every((usage) => USAGES[name].includes(usage))) {
    throw new DOMException(`the usages of a key of ${name} are ${USAGES[name].join(", ")}`, "SyntaxError");
  }
  if (extractable && USAGES[name] === DERIVING) throw new DOMException(`${name} keys are not extractable`, "SyntaxError");

  const secret = format === "raw" ? bytesOf(data).slice() : secretOfJwk(data, extractable, usages);
  const description = describe(name, algorithm, secret.length * 8);
  if (format === "jwk" && data.alg !== undefined && data.alg !== jwkAlgorithmOf(description)) {
    throw new DOMException('JWK "alg" does not match the requested algorithm', "DataError");
  }
  return new CryptoKey(secret, { algorithm: description, extractable: Boolean(extractable), usages });
}

/** @param {string} format @param {CryptoKey} key */
export function exportKey(format, key) {
  const secret = secretOf(key);
  if (!key.extractable) throw new DOMException("key is not extractable", "InvalidAccessError");
  checkFormat(format);
  if (format === "raw") return secret.slice().buffer;

  const k = secret.toBase64({ alphabet: "base64url", omitPadding: true });
  return { key_ops: [...key.usages], ext: true, kty: "oct", k, alg: jwkAlgorithmOf(key.algorithm) };
}
