// Seeded random values, and a text for each value that shows all that must survive.

import { registerClass } from "../index.js";

export class Point {
  constructor(x, y) {
    this.x = x;
    this.y = y;
  }

  get sum() {
    return this.x + this.y;
  }
}
registerClass("Point", Point);

export class Money {
  #cents;

  constructor(cents) {
    this.#cents = cents;
  }

  get cents() {
    return this.#cents;
  }

  toJSON() {
    return `${this.#cents} ct`;
  }
}
registerClass("Money", Money, { encode: (money) => money.cents, decode: (cents) => new Money(cents) });

/** A generator that gives the same numbers in Node.js and QuickJS. */
export function generator(seed) {
  let state = seed;
  const below = (limit) => {
    state = (state + 0x9e3779b9) | 0;
    const mixed = Math.imul(state ^ (state >>> 16), 0x85ebca6b);
    return Math.floor(((Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35) >>> 0) / 2 ** 32) * limit);
  };
  const pick = (items) => items[below(items.length)];
  return { below, pick, some: (limit, make) => Array.from({ length: below(limit + 1) }, () => make()) };
}

const TEXTS = ["", "a", "é😀", "\ud83d", 'q"\\\n', "\u2028", "\ufdd0", "__proto__", "7", "then"];
const ATOMS = [
  ...TEXTS,
  null,
  undefined,
  true,
  false,
  0,
  -0,
  1,
  -1.5,
  1e21,
  2 ** 53 + 2,
  5e-324,
  NaN,
  Infinity,
  -Infinity,
  0n,
  -(7n ** 40n),
];

export function randomValue(random, depth = 3) {
  const { below, pick, some } = random;
  const inner = () => randomValue(random, depth - 1);
  const fields = () => Object.fromEntries(some(3, () => [pick(TEXTS), inner()]));
  if (depth === 0) return pick(ATOMS);
  return pick([
    () => pick(ATOMS),
    () => some(3, inner),
    fields,
    () => new Map(some(3, () => [inner(), inner()])),
    () => new Set(some(3, inner)),
    () => new Date(pick([NaN, -1, 8.64e15, below(2 ** 41)])),
    () => Uint8Array.from(some(5, () => below(256))),
    () => pick([Int8Array, Uint16Array, Float32Array, Float64Array]).from(some(3, () => pick([1, -0, NaN, 300.1]))),
    () => BigInt64Array.of(-(2n ** 63n)),
    () => Uint8Array.of(1, 2).buffer,
    () => new Point(inner(), inner()),
    () => new Money(BigInt(below(1_000))),
    () => Object.assign(Object.create(null), fields()),
    () => Object.assign([], { 2: inner() }),
    () => "a1".match(/(?<letter>a)(x)?/),
  ])();
}

export function spelled(value) {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value !== "object" || value === null)
    return Object.is(value, -0) ? "-0" : `${value}${typeof value === "bigint" ? "n" : ""}`;
  const type = Object.getPrototypeOf(value)?.constructor.name.replace(/^_/, "");
  if (value instanceof Date) return `Date(${value.getTime()})`;
  if (value instanceof Money) return `Money(${spelled(value.cents)})`;
  if (value instanceof ArrayBuffer) return `ArrayBuffer(${new Uint8Array(value)})`;
  if (value instanceof Map || value instanceof Set) return `${type}(${Array.from(value, spelled)})`;
  return `${type}${Array.isArray(value) ? value.length : ""}(${Object.keys(value).map((name) => `${spelled(name)}:${spelled(value[name])}`)})`;
}
