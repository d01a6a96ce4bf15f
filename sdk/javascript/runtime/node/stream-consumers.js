// `node:stream/consumers`, which reads a whole stream of either kind.

import { TextDecoder, concatenated } from "../encoding.js";
import { lazyModule } from "../libraries.js";
import { asBuffer, bytesOfArgument } from "./buffer.js";

/** @typedef {AsyncIterable<unknown>} Source */

/** @param {Source} stream */
export async function bytes(stream) {
  const parts = [];
  for await (const chunk of stream) parts.push(bytesOfArgument("chunk", chunk));
  return concatenated(parts);
}

export const arrayBuffer = async (/** @type {Source} */ stream) => (await bytes(stream)).buffer;
export const blob = async (/** @type {Source} */ stream) => new (lazyModule("web/blobs.js").Blob)([await bytes(stream)]);
export const buffer = async (/** @type {Source} */ stream) => asBuffer(await bytes(stream));
export const text = async (/** @type {Source} */ stream) => new TextDecoder().decode(await bytes(stream));
export const json = async (/** @type {Source} */ stream) => JSON.parse(await text(stream));
