// `CryptoKey`, for secret keys.

/** @type {WeakMap<CryptoKey, Uint8Array>} */
const secrets = new WeakMap();

export class CryptoKey {
  #description;

  /** @param {Uint8Array} secret @param {{ algorithm: any, extractable: boolean, usages: string[] }} description */
  constructor(secret, description) {
    if (!(secret instanceof Uint8Array)) throw new TypeError("Illegal constructor");
    secrets.set(this, secret);
    this.#description = description;
  }

  get type() {
    return "secret";
  }

  get algorithm() {
    return this.#description.algorithm;
  }

  get extractable() {
    return this.#description.extractable;
  }

  get usages() {
    return this.#description.usages;
  }

  get [Symbol.toStringTag]() {
    return "CryptoKey";
  }
}

/** @param {CryptoKey} key */
export function secretOf(key) {
  const secret = secrets.get(key);
  if (!secret) throw new TypeError("the key must be a CryptoKey: await crypto.subtle.importKey() first");
  return secret;
}
