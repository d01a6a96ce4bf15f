// Seeded inputs for the uses in this folder, and the text by which their results are compared.

import { Buffer } from "node:buffer";

const CHARACTERS = [..."abf019 +/=-_%&.\n\0éÿ€山😀", "\ud83d", "\ufeff"];

export const text = ({ pick, some }, lengthMax = 12) => some(lengthMax, () => pick(CHARACTERS)).join("");

export const bytes = ({ below }, length = below(40)) => Buffer.from(Array.from({ length }, () => below(256)));

/** Returns bytes that compress to about half, and that are sometimes longer than every buffer of the runtime. */
export function compressible(random) {
  const pool = bytes(random, 2_000).toString("hex");
  const part = () => pool.substr(random.below(pool.length), 40) + random.below(2 ** 30).toString(36);
  return Buffer.from(Array.from({ length: random.pick([0, 1, 3, 100, 100, 100, 8_000]) }, part).join(""));
}

/** Cuts bytes into a few parts, some of which may be empty. */
export function split({ below, some }, whole) {
  const cuts = some(4, () => below(whole.length + 1)).sort((one, other) => one - other);
  return [0, ...cuts].map((start, at) => whole.subarray(start, cuts[at]));
}

/** Returns a function's result, or the name of its error. */
export function attempt(use) {
  try {
    return use();
  } catch (error) {
    return `throws ${error.name}`;
  }
}

/** Returns a promise's value, or the name and code of its error. */
export const settled = (promise) =>
  promise.then(
    (value) => value,
    (error) => `rejects ${error.name} ${error.code}`,
  );

export function spelled(result) {
  return JSON.stringify([result], (_, value) => {
    if (value instanceof ArrayBuffer) return `ArrayBuffer ${Buffer.from(value).toString("hex")}`;
    if (value?.type === "Buffer") return `Buffer ${Buffer.from(value).toString("hex")}`;
    return typeof value === "bigint" || value === undefined ? String(value) : value;
  });
}
