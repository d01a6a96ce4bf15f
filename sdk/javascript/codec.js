// The runtime's native copier and writer (`native/`). They only speed up what the SDK does by itself in Node.js.
//
// A thin bundle runs its own SDK on any later runtime, so these functions must keep their meaning.

/**
 * @typedef {object} Codec
 * @property {(value: unknown, valuesMax?: number) => unknown} copyPlain Copies a value that is its own frozen form, even as a
 *   state. Returns `undefined` for any other value, or if it has more parts.
 * @property {(frozen: unknown) => any} clone Copies a frozen value.
 * @property {(freezeOther: (value: unknown, depth: number) => unknown) => (record: unknown) => unknown} freezer Returns a
 *   function that freezes exact records. It handles JSON's scalars, plain objects and arrays itself.
 * @property {(readTag: (parts: any[], shared: any) => unknown) => (frozen: unknown, shared?: any) => any} thawer Returns a
 *   function that replaces tags in place.
 * @property {(first: object, others: unknown[]) => ArrayBuffer} encodeLines Writes each value as a line of JSON, in UTF-8.
 */

/** @type {Codec | undefined} */
export const codec = Reflect.get(globalThis, Symbol.for("millrace.codec"));

/** @type {Codec["copyPlain"]} */
export const copyPlain = codec?.copyPlain ?? (() => undefined);

/** @type {(first: object, others: unknown[]) => string | ArrayBuffer} */
export const encodeLines =
  codec?.encodeLines ?? ((first, others) => [first, ...others].map((value) => JSON.stringify(value)).join("\n"));
