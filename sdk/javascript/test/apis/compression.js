// Uses of `node:zlib` and the compression streams. Compressed bytes differ between implementations, so each side reads the other's.

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { promisify } from "node:util";
import zlib from "node:zlib";

import { compressible, settled, split } from "./inputs.js";

const FORMATS = [
  { web: "gzip", compress: "gzip", decompress: "gunzip" },
  { web: "gzip", compress: "gzip", decompress: "unzip" },
  { web: "deflate", compress: "deflate", decompress: "inflate" },
  { web: "deflate", compress: "deflate", decompress: "unzip" },
  { web: "deflate-raw", compress: "deflateRaw", decompress: "inflateRaw" },
];

export const fingerprint = (bytes) => createHash("sha1").update(bytes).digest("hex");

/** Converts bytes with one of the four forms of the API. */
function convert(random, name, webStream, input, options) {
  const parts = split(random, input);
  const create = zlib[`create${name[0].toUpperCase()}${name.slice(1)}`];
  return random.pick([
    async () => zlib[`${name}Sync`](input, options),
    () => promisify(zlib[name])(input, options),
    () => buffer(Readable.from(parts).pipe(create(options))),
    () => buffer(new Blob(parts).stream().pipeThrough(webStream())),
  ])();
}

/** Returns a case for `decompressed`, with the fingerprint of its content. */
export async function compressed(random) {
  const format = random.pick(FORMATS);
  const content = compressible(random);
  const options = { level: random.pick([undefined, 0, 1, 9]) };
  const output = await convert(random, format.compress, () => new CompressionStream(format.web), content, options);
  return { format, base64: output.toString("base64"), content: fingerprint(content) };
}

export async function decompressed(random, { format, base64 }) {
  const input = Buffer.from(base64, "base64");
  return fingerprint(await convert(random, format.decompress, () => new DecompressionStream(format.web), input, {}));
}

/** "hello" from GNU gzip, with the file's name in the header. */
const NAMED = Buffer.from("1f8b08080000000000036100cb48cdc9c9070086a6103605000000", "hex");

export const USES = {
  damagedGzip({ below, pick }) {
    const changed = Buffer.from(NAMED);
    changed[pick([0, 2, 13, 20, 24])] ^= 1 + below(255);
    const input = pick([
      changed,
      NAMED.subarray(0, below(NAMED.length)),
      Buffer.concat([NAMED, NAMED]),
      Buffer.concat([NAMED, Buffer.alloc(below(9))]),
      Buffer.concat([NAMED, Buffer.from("garbage")]),
    ]);
    const options = pick([{}, { finishFlush: zlib.constants.Z_SYNC_FLUSH }]);
    const gunzip = promisify(zlib.gunzip);
    return Promise.all([gunzip(input, options), gunzip(NAMED, { maxOutputLength: 1 + below(9) })].map(settled));
  },

  missingDictionary() {
    // Raw deflate has no checksum, so only its reference to before the start reveals the damage.
    const referringBack = Buffer.from("43620200", "hex");
    return settled(promisify(zlib.inflateRaw)(referringBack));
  },

  longRepetitions({ below }) {
    const content = Buffer.from("abc".repeat(below(150_000)));
    return fingerprint(zlib.inflateSync(zlib.deflateSync(content)));
  },

  async flushing(random) {
    const [gzip, gunzip] = [zlib.createGzip(), zlib.createGunzip()];
    const content = Buffer.concat([compressible(random), Buffer.from("end")]);
    gzip.pipe(gunzip);
    gzip.write(content);
    gzip.flush();

    // All of it arrives although the stream is still open.
    const received = [];
    for await (const part of gunzip) {
      received.push(part);
      if (Buffer.concat(received).length === content.length) break;
    }
    gzip.destroy();
    return fingerprint(Buffer.concat(received));
  },

  async manyStreamsAtOnce({ below }) {
    const roundTrip = (_, number) =>
      buffer(
        new Blob([`${number}`]).stream().pipeThrough(new CompressionStream("gzip")).pipeThrough(new DecompressionStream("gzip")),
      );
    return (await Promise.all(Array.from({ length: below(10) === 0 ? 100 : 1 }, roundTrip))).join();
  },

  checksum: (random) => zlib.crc32(compressible(random), random.below(2 ** 32)),
};
