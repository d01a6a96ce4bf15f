// Uses of `node:crypto` and `crypto.subtle`.

import { Buffer } from "node:buffer";
import crypto from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { promisify } from "node:util";

import { attempt, bytes, settled, split, text } from "./inputs.js";

const HASHES = ["md5", "sha1", "sha224", "sha256", "SHA256", "sha-256", "RSA-SHA256", "sha384", "sha512", "sha3-256", "sha3-512"];
const WEB_HASHES = ["SHA-1", "SHA-256", "sha-384", { name: "SHA-512" }];
const OUTPUTS = ["hex", "base64", "base64url", "latin1", "buffer", undefined];

const { subtle } = globalThis.crypto;

function cipherArguments(random) {
  const { pick } = random;
  const [bits, mode] = [pick([128, 192, 256]), pick(["cbc", "ctr", "ecb", "gcm"])];
  const ivs = {
    cbc: bytes(random, 16),
    ctr: bytes(random, 16).fill(255, pick([16, 8, 0])),
    ecb: null,
    gcm: bytes(random, pick([12, 16, 7])),
  };
  return [`aes-${bits}-${mode}`, bytes(random, bits / 8), ivs[mode]];
}

function webCipher(random) {
  const { pick } = random;
  return pick([
    { name: "AES-GCM", iv: bytes(random, 12) },
    { name: "AES-GCM", iv: bytes(random, 16), additionalData: bytes(random), tagLength: pick([96, 128]) },
    { name: "aes-cbc", iv: bytes(random, 16) },
    { name: "AES-CTR", counter: bytes(random, 16).fill(255, 12), length: pick([8, 32, 64, 128]) },
  ]);
}

export const USES = {
  hashes(random) {
    const { below, pick } = random;
    const key = pick([text(random), bytes(random, below(200)), crypto.createSecretKey(bytes(random, 9))]);
    const hash = crypto.createHash(pick(HASHES));
    const hmac = crypto.createHmac(pick(HASHES), key);
    for (const part of split(random, bytes(random, below(400)))) {
      hash.update(part).update(text(random)).update("00ff", "hex");
      hmac.update(part);
      part.fill(0);
    }
    return [
      hash.copy().update("more").digest("hex"),
      hash.digest(pick(OUTPUTS)),
      hmac.digest(pick(OUTPUTS)),
      attempt(() => hash.digest()),
      attempt(() => crypto.createHash("md5").update(7)),
      attempt(() => crypto.createHmac("sha256", undefined)),
    ];
  },

  async hashesAndCiphersAsStreams(random) {
    const parts = split(random, bytes(random, 100));
    const hash = crypto.createHash(random.pick(HASHES));
    await pipeline(Readable.from(parts), hash);

    const given = cipherArguments(random);
    const encrypted = await buffer(Readable.from(parts).pipe(crypto.createCipheriv(...given)));
    return [hash.digest("hex"), encrypted, await buffer(crypto.createHmac("sha1", "key").end(parts[0]))];
  },

  async keyDerivation(random) {
    const { below, pick } = random;
    const [password, salt, hash, length] = [text(random), bytes(random), pick(HASHES), 1 + below(150)];
    const costs = { N: pick([2, 16, 64, 3]), r: 1 + below(3), p: 1 + below(2), maxmem: pick([undefined, undefined, 2_000]) };
    return [
      await promisify(crypto.pbkdf2)(password, salt, 1 + below(20), length, hash),
      crypto.hkdfSync(hash, bytes(random, 1 + below(9)), salt, text(random), length),
      attempt(() => crypto.scryptSync(password, salt, length, costs)),
      attempt(() => crypto.pbkdf2Sync(password, salt, 0, length, hash)),
    ];
  },

  ciphers(random) {
    const { below, pick } = random;
    const given = cipherArguments(random);
    const [isGcm, additional, hasPadding] = [given[0].endsWith("gcm"), bytes(random), below(4) > 0];

    const cipher = crypto.createCipheriv(...given).setAutoPadding(hasPadding);
    if (isGcm) cipher.setAAD(additional);
    const parts = split(random, bytes(random, pick([0, 32, below(99)]))).map((part) => cipher.update(part));
    const last = attempt(() => cipher.final());
    if (typeof last === "string") return last;

    const encrypted = Buffer.concat([...parts, last]);
    const tag = isGcm && cipher.getAuthTag();
    if (below(3) === 0) encrypted[encrypted.length - 1] ^= 1;

    const decipher = crypto.createDecipheriv(...given).setAutoPadding(hasPadding);
    if (isGcm) decipher.setAAD(additional).setAuthTag(tag);
    return [parts, last, tag, split(random, encrypted).map((part) => decipher.update(part)), attempt(() => decipher.final())];
  },

  ciphersWithText(random) {
    const [name, key, iv] = cipherArguments(random);
    const encoding = random.pick(["hex", "base64", "base64url"]);
    const cipher = crypto.createCipheriv(name, key, iv);
    const encrypted = cipher.update(text(random, 40), "utf8", encoding) + cipher.final(encoding);

    const decipher = crypto.createDecipheriv(name, key, iv);
    if (name.endsWith("gcm")) decipher.setAuthTag(cipher.getAuthTag());
    const decrypted = decipher.update(encrypted, encoding, "utf8") + decipher.final("utf8");
    return [
      encrypted,
      decrypted,
      attempt(() => crypto.createCipheriv(name, "short", iv)),
      attempt(() => crypto.createCipheriv(name, key, ""))?.length,
    ];
  },

  async randomValues({ below }) {
    const [size, min] = [below(70_000), below(9) - 4];
    const drawn = crypto.randomInt(min, min + 3);
    const filled = crypto.randomFillSync(new Uint32Array(12), 2, 8);
    return [
      [crypto.randomBytes(size).length, (await promisify(crypto.randomBytes)(3)).length, drawn >= min && drawn < min + 3],
      [filled[1], filled.some(Boolean), filled[10], crypto.randomUUID().length, attempt(() => crypto.randomInt(2, 2))],
      crypto.generateKeySync("aes", { length: 192 }).symmetricKeySize,
    ];
  },

  comparison(random) {
    const one = bytes(random, 4);
    return attempt(() =>
      crypto.timingSafeEqual(one, random.pick([Uint8Array.from(one), bytes(random, 4), bytes(random, 3), "text"])),
    );
  },

  async webSignatures(random) {
    const { below, pick } = random;
    const [hash, data] = [pick(WEB_HASHES), bytes(random)];
    const key = await subtle.importKey("raw", bytes(random, 1 + below(200)), { name: "HMAC", hash }, true, ["sign"]);
    const jwk = await subtle.exportKey("jwk", key);
    const verifying = await subtle.importKey("jwk", { ...jwk, key_ops: undefined }, { name: "HMAC", hash }, false, ["verify"]);
    const signature = await subtle.sign("HMAC", key, data);
    return [
      [
        signature,
        await subtle.digest(hash, data),
        jwk.k,
        jwk.alg,
        key.algorithm.hash,
        key.algorithm.length,
        key instanceof CryptoKey,
      ],
      await subtle.verify({ name: "HMAC" }, verifying, signature, pick([data, bytes(random)])),
      await settled(subtle.sign("HMAC", verifying, data)),
      await subtle.exportKey("raw", verifying).catch((error) => error.message),
      await settled(subtle.digest("MD5", data)),
      (await subtle.generateKey({ name: "HMAC", hash }, false, ["sign"])).algorithm.length,
    ];
  },

  async webCiphers(random) {
    const { below, pick } = random;
    const derivation = pick([
      { name: "PBKDF2", hash: pick(WEB_HASHES), salt: bytes(random), iterations: 1 + below(9) },
      { name: "HKDF", hash: pick(WEB_HASHES), salt: bytes(random), info: bytes(random) },
    ]);
    const base = await subtle.importKey("raw", bytes(random, 9), derivation.name, false, ["deriveKey", "deriveBits"]);

    const cipher = webCipher(random);
    const usages = ["encrypt", "decrypt", "wrapKey", "unwrapKey"];
    const key = await subtle.deriveKey(derivation, base, { name: cipher.name, length: pick([128, 192, 256]) }, true, usages);
    const encrypted = new Uint8Array(await subtle.encrypt(cipher, key, bytes(random, 1 + below(99))));
    if (below(3) === 0) encrypted[encrypted.length - 1] ^= 1;

    const wrapped = await subtle.wrapKey("raw", key, key, cipher);
    const unwrapped = await subtle.unwrapKey("raw", wrapped, key, cipher, cipher.name, true, ["decrypt"]);
    return [
      [encrypted.buffer, await settled(subtle.decrypt(cipher, unwrapped, encrypted)), wrapped, unwrapped.algorithm],
      await subtle.deriveBits(derivation, base, 8 + 8 * below(80)),
    ];
  },
};
