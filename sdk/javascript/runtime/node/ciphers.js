// The ciphers of `node:crypto`: AES with CBC, CTR, ECB and GCM.

import { lazyModule } from "../libraries.js";
import { BLOCK_BYTES, BlockMode, CounterMode, GaloisCounterMode } from "./aes.js";
import { asBuffer, bytesOfArgument } from "./buffer.js";
import { coded } from "./errors.js";
import { bytesOfKey } from "./keys.js";
import { makeLazyTransform } from "./lazy-transform.js";

export const CIPHERS = [128, 192, 256].flatMap((bits) => ["cbc", "ctr", "ecb", "gcm"].map((mode) => `aes-${bits}-${mode}`));

const TAG_LENGTHS = [4, 8, 12, 13, 14, 15, 16];

/** @param {string} operation */
const invalidState = (operation) => coded(Error, "ERR_CRYPTO_INVALID_STATE", `Invalid state for operation ${operation}`);

/** @param {number} length */
const invalidTag = (length) => coded(TypeError, "ERR_CRYPTO_INVALID_AUTH_TAG", `Invalid authentication tag length: ${length}`);

/** @param {unknown} algorithm @param {Uint8Array} key @param {Uint8Array} iv @param {boolean} decrypts */
function modeOf(algorithm, key, iv, decrypts) {
  const name = String(algorithm)
    .toLowerCase()
    .replace(/^aes-?(\d+)$/, "aes-$1-cbc");
  if (!CIPHERS.includes(name)) {
    throw coded(
      Error,
      "ERR_CRYPTO_UNKNOWN_CIPHER",
      `Unknown cipher '${algorithm}'. The sandbox has AES with CBC, CTR, ECB and GCM`,
    );
  }

  const [, keyBits, mode] = name.split("-");
  const fitsMode = mode === "gcm" ? iv.length > 0 : iv.length === (mode === "ecb" ? 0 : BLOCK_BYTES);
  if (!fitsMode) throw coded(TypeError, "ERR_CRYPTO_INVALID_IV", "Invalid initialization vector");
  if (key.length * 8 !== Number(keyBits)) throw coded(RangeError, "ERR_CRYPTO_INVALID_KEYLEN", "Invalid key length");

  if (mode === "gcm") return new GaloisCounterMode(key, iv, decrypts);
  if (mode === "ctr") return new CounterMode(key, iv, BLOCK_BYTES * 8);
  return new BlockMode(key, mode === "cbc" ? iv : undefined, decrypts);
}

export class Cipher {
  #mode;
  #decrypts;
  #tagLength;
  #isFinal = false;
  /**
   * Holds an incomplete character or group of base64 between two outputs.
   * @type {import("node:string_decoder").StringDecoder | undefined}
   */
  #decoder;

  /**
   * @param {unknown} algorithm @param {unknown} key @param {unknown} iv @param {{ authTagLength?: number } | undefined} options
   * @param {boolean} decrypts
   */
  constructor(algorithm, key, iv, options, decrypts) {
    this.#mode = modeOf(algorithm, bytesOfKey("key", key), bytesOfArgument("iv", iv === null ? "" : iv).slice(), decrypts);
    this.#decrypts = decrypts;
    this.#tagLength = options?.authTagLength;
    if (this.#tagLength !== undefined && !TAG_LENGTHS.includes(this.#tagLength)) throw invalidTag(this.#tagLength);
  }

  /** @param {unknown} data @param {unknown} [inputEncoding] @param {string} [outputEncoding] */
  update(data, inputEncoding, outputEncoding) {
    if (this.#isFinal) throw invalidState("update");

    const output = asBuffer(this.#mode.update(bytesOfArgument("data", data, inputEncoding)));
    return this.#decoderFor(outputEncoding)?.write(output) ?? output;
  }

  /** @param {string} [outputEncoding] */
  final(outputEncoding) {
    if (this.#isFinal) throw invalidState("final");
    this.#isFinal = true;

    const output = asBuffer(this.#mode.final());
    return this.#decoderFor(outputEncoding)?.end(output) ?? output;
  }

  setAutoPadding(hasPadding = true) {
    if (this.#mode instanceof BlockMode) this.#mode.hasPadding = Boolean(hasPadding);
    return this;
  }

  /** @param {unknown} data @param {{ encoding?: string }} [options] */
  setAAD(data, options) {
    if (!(this.#mode instanceof GaloisCounterMode) || this.#isFinal) throw invalidState("setAAD");
    this.#mode.authenticate(bytesOfArgument("buffer", data, options?.encoding));
    return this;
  }

  getAuthTag() {
    if (!(this.#mode instanceof GaloisCounterMode) || this.#decrypts || !this.#mode.tag) throw invalidState("getAuthTag");
    return asBuffer(this.#mode.tag.slice(0, this.#tagLength));
  }

  /** @param {unknown} data @param {unknown} [encoding] */
  setAuthTag(data, encoding) {
    if (!(this.#mode instanceof GaloisCounterMode) || !this.#decrypts || this.#isFinal) throw invalidState("setAuthTag");

    const tag = bytesOfArgument("buffer", data, encoding).slice();
    if (!TAG_LENGTHS.includes(tag.length) || tag.length !== (this.#tagLength ?? tag.length)) throw invalidTag(tag.length);
    this.#mode.tag = tag;
    return this;
  }

  /** @param {Uint8Array} chunk @param {string} _encoding @param {(error: null, output: unknown) => void} done */
  _transform(chunk, _encoding, done) {
    done(null, this.update(chunk));
  }

  /** @param {(error: unknown, output?: unknown) => void} done */
  _flush(done) {
    let output;
    try {
      output = this.final();
    } catch (error) {
      return done(error);
    }
    done(null, output);
  }

  /** @param {string | undefined} encoding */
  #decoderFor(encoding) {
    if (!encoding || encoding === "buffer") return undefined;
    return (this.#decoder ??= new (lazyModule("node/string-decoder.js").StringDecoder)(encoding));
  }
}
makeLazyTransform(Cipher);
