// All uses of the APIs of Node.js. Each takes a generator of random numbers, and must give the same in Node.js and the runtime.

import { Buffer } from "node:buffer";
import crypto from "node:crypto";
import { EventEmitter } from "node:events";
import zlib from "node:zlib";

import { generator } from "../samples.js";
import { USES as buffers } from "./buffers.js";
import { USES as compression, compressed, decompressed } from "./compression.js";
import { USES as cryptography } from "./cryptography.js";
import { spelled } from "./inputs.js";
import { USES as streams } from "./streams.js";
import { USES as utilities } from "./utilities.js";

export const USES = { ...buffers, ...compression, ...cryptography, ...streams, ...utilities };

/** What only the runtime refuses, with the messages. */
export const REFUSALS = {
  signature: [/crypto\.createSign is not available.*no RSA/, () => crypto.createSign("sha256")],
  curve: [/'ECDSA'.*no RSA or elliptic curves/, () => crypto.subtle.generateKey({ name: "ECDSA" }, true, ["sign"])],
  hash: [/'ripemd160'.*has md5/, () => crypto.createHash("ripemd160")],
  cipher: [/'chacha20-poly1305'.*has AES/, () => crypto.createCipheriv("chacha20-poly1305", Buffer.alloc(32), Buffer.alloc(12))],
  cost: [/scrypt can use at most/, () => crypto.scryptSync("a", "b", 8, { N: 2 ** 22, maxmem: 2 ** 40 })],
  brotli: [/zlib\.brotliCompressSync is not available/, () => zlib.brotliCompressSync("a")],
  dictionary: [/option dictionary/, () => zlib.deflateSync("a", { dictionary: Buffer.from("a") })],
  rejections: [/option captureRejections/, () => new EventEmitter({ captureRejections: true })],
  abandoned: [
    /more than 64 compression streams/,
    () => {
      const open = Array.from({ length: 65 }, () => zlib.createGunzip());
      for (const stream of open) stream.write(zlib.gzipSync("a").subarray(0, 11));
      return new Promise((_, reject) => open[0].on("error", reject).write("a"));
    },
  ],
};

/** What the component can be asked to do. Node.js does the same to compare. */
export const TASKS = {
  async use(name, seed) {
    try {
      return spelled(await USES[name](generator(seed)));
    } catch (error) {
      return `fails: ${error}\n${error.stack}`;
    }
  },

  async refuse(name) {
    try {
      return `accepted: ${await REFUSALS[name][1]()}`;
    } catch (error) {
      return error.message;
    }
  },

  compress: (seed) => compressed(generator(seed)),
  decompress: (seed, given) => decompressed(generator(-seed), given),
};
