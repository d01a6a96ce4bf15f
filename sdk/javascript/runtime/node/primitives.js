// The cryptography of the services (`host/runtimes/modules/src/services/crypto.rs`), for `node:crypto` and `crypto.subtle`.

import { ask } from "../services.js";

/** The lengths of the digests, by the names of the hash functions. @type {Record<string, number>} */
export const DIGEST_BYTES = { md5: 16, sha1: 20, sha224: 28, sha256: 32, sha384: 48, sha512: 64, "sha3-256": 32, "sha3-512": 64 };

/** @param {object} request */
const compute = (request) => Uint8Array.fromBase64(ask("crypto", request));

/** @param {string} hash @param {Uint8Array} data */
export const digest = (hash, data) => compute({ digest: [hash, data.toBase64()] });

/** @param {string} hash @param {Uint8Array} key @param {Uint8Array} data */
export const hmac = (hash, key, data) => compute({ hmac: [hash, key.toBase64(), data.toBase64()] });

/** @param {string} hash @param {Uint8Array} key @param {Uint8Array} salt @param {Uint8Array} info @param {number} length */
export const hkdf = (hash, key, salt, info, length) =>
  compute({ hkdf: [hash, key.toBase64(), salt.toBase64(), info.toBase64(), length] });

/** @param {string} hash @param {Uint8Array} password @param {Uint8Array} salt @param {number} rounds @param {number} length */
export const pbkdf2 = (hash, password, salt, rounds, length) =>
  compute({ pbkdf2: { hash, password: password.toBase64(), salt: salt.toBase64(), rounds, length } });

/**
 * @param {Uint8Array} password @param {Uint8Array} salt @param {{ n: number, r: number, p: number }} costs @param {number} length
 */
export const scrypt = (password, salt, costs, length) =>
  compute({ scrypt: { password: password.toBase64(), salt: salt.toBase64(), ...costs, length } });

/** @param {Uint8Array} key @param {object} operation One of `crypto/aes.rs`. @param {Uint8Array} data */
export const aes = (key, operation, data) => compute({ aes: [key.toBase64(), operation, data.toBase64()] });

/** Compares bytes in a time that depends only on their number. @param {Uint8Array} one @param {Uint8Array} other */
export function areEqual(one, other) {
  if (one.length !== other.length) return false;

  let difference = 0;
  for (let at = 0; at < one.length; at++) difference |= one[at] ^ other[at];
  return difference === 0;
}
