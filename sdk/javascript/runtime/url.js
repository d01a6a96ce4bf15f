// `URL`, which the services parse, and `URLSearchParams`.

import { TextDecoder, TextEncoder } from "./encoding.js";
import { ask } from "./services.js";

/** @param {string} text */
function decoded(text) {
  const bytes = (/** @type {string} */ run) => Uint8Array.from(run.slice(1).split("%"), (digits) => Number.parseInt(digits, 16));
  return text
    .replaceAll("+", " ")
    .replace(/(?:%[\da-f]{2})+/gi, (run) => new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes(run)));
}

/** @param {string} text */
function encoded(text) {
  const escaped = (/** @type {number} */ byte) => (byte === 32 ? "+" : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`);
  return text.replace(/[^\w*.-]+/g, (run) => Array.from(new TextEncoder().encode(run), escaped).join(""));
}

const textOf = (/** @type {unknown} */ value) => `${value}`.toWellFormed();

/** @param {string} query @returns {string[][]} */
function parsed(query) {
  return query
    .replace(/^\?/, "")
    .split("&")
    .filter(Boolean)
    .map((pair) => {
      const [name, ...value] = pair.split("=");
      return [decoded(name), decoded(value.join("="))];
    });
}

/**
 * Gives the parameters of a URL a new query, and what to call when they change.
 * @type {(params: URLSearchParams, query: string, changed: (query: string) => void) => void}
 */
let attach;

export class URLSearchParams {
  /** @type {string[][]} */
  #pairs;
  /** @type {((query: string) => void) | undefined} */
  #changed;

  static {
    attach = (params, query, changed) => void ([params.#pairs, params.#changed] = [parsed(query), changed]);
  }

  /** @param {any} given */
  constructor(given = "") {
    if (typeof given !== "object") this.#pairs = parsed(textOf(given));
    else
      this.#pairs = Array.from(given?.[Symbol.iterator] ? given : Object.entries(given ?? {}), (pair) =>
        Array.from(pair, textOf),
      );
    if (this.#pairs.some((pair) => pair.length !== 2)) throw new TypeError("each parameter has to be a name and a value");
  }

  /** @param {string[][]} pairs */
  #update(pairs) {
    this.#pairs = pairs;
    this.#changed?.(this.toString());
  }

  /** @param {unknown} name @param {unknown} [value] @returns {(pair: string[]) => boolean} */
  #matching(name, value) {
    return (pair) => pair[0] === textOf(name) && (value === undefined || pair[1] === textOf(value));
  }

  get size() {
    return this.#pairs.length;
  }

  /** @param {unknown} name */
  get(name) {
    return this.#pairs.find(this.#matching(name))?.[1] ?? null;
  }

  /** @param {unknown} name */
  getAll(name) {
    return this.#pairs.filter(this.#matching(name)).map((pair) => pair[1]);
  }

  /** @param {unknown} name @param {unknown} [value] */
  has(name, value) {
    return this.#pairs.some(this.#matching(name, value));
  }

  /** @param {unknown} name @param {unknown} value */
  append(name, value) {
    this.#pairs.push([textOf(name), textOf(value)]);
    this.#update(this.#pairs);
  }

  /** @param {unknown} name @param {unknown} value */
  set(name, value) {
    const first = this.#pairs.find(this.#matching(name));
    if (!first) return this.append(name, value);
    first[1] = textOf(value);
    this.#update(this.#pairs.filter((pair) => pair === first || pair[0] !== first[0]));
  }

  /** @param {unknown} name @param {unknown} [value] */
  delete(name, value) {
    this.#update(this.#pairs.filter((pair) => !this.#matching(name, value)(pair)));
  }

  sort() {
    this.#update(this.#pairs.sort(([one], [another]) => Number(one > another) - Number(one < another)));
  }

  *entries() {
    for (let at = 0; at < this.#pairs.length; at++) yield [...this.#pairs[at]];
  }

  *keys() {
    for (const [name] of this) yield name;
  }

  *values() {
    for (const [, value] of this) yield value;
  }

  /** @param {Function} see @param {unknown} [self] */
  forEach(see, self) {
    for (const [name, value] of this) see.call(self, value, name, this);
  }

  [Symbol.iterator]() {
    return this.entries();
  }

  toString() {
    return this.#pairs.map((pair) => pair.map(encoded).join("=")).join("&");
  }

  /** @param {number} _ @param {object} options @param {Function} inspect */
  [Symbol.for("nodejs.util.inspect.custom")](_, options, inspect) {
    const pairs = Array.from(this, (pair) => pair.map((text) => inspect(text, options)).join(" => "));
    return pairs.length === 0 ? "URLSearchParams {}" : `URLSearchParams { ${pairs.join(", ")} }`;
  }

  get [Symbol.toStringTag]() {
    return "URLSearchParams";
  }
}

/** @param {unknown} text @param {unknown} [base] @returns {Record<string, string> | null} */
const partsOf = (text, base) => ask("url", [`${text}`, base === undefined ? null : `${base}`, null]);

export class URL {
  /** @type {Record<string, string>} */
  #parts = {};
  /** @type {URLSearchParams | undefined} */
  #params;

  static {
    for (const part of ["protocol", "username", "password", "host", "hostname", "port", "pathname", "search", "hash"]) {
      Object.defineProperty(this.prototype, part, {
        enumerable: true,
        configurable: true,
        /** @this {URL} */
        get() {
          return this.#parts[part];
        },
        /** @this {URL} */
        set(value) {
          this.#take(ask("url", [this.href, null, [part, `${value}`]]));
        },
      });
    }
  }

  /** @param {unknown} text @param {unknown} [base] */
  constructor(text, base) {
    this.#take(partsOf(text, base), text);
  }

  /** @param {Record<string, string> | null} parts @param {unknown} [input] */
  #take(parts, input) {
    if (!parts) throw Object.assign(new TypeError("Invalid URL"), { code: "ERR_INVALID_URL", input });
    this.#parts = parts;
    if (!this.#params) return;
    attach(this.#params, parts.search, (query) => (this.#parts = ask("url", [this.href, null, ["search", query]])));
  }

  get href() {
    return this.#parts.href;
  }

  set href(text) {
    this.#take(partsOf(text), text);
  }

  get origin() {
    return this.#parts.origin;
  }

  get searchParams() {
    if (this.#params) return this.#params;
    this.#params = new URLSearchParams();
    this.#take(this.#parts);
    return this.#params;
  }

  toString() {
    return this.href;
  }

  toJSON() {
    return this.href;
  }

  get [Symbol.toStringTag]() {
    return "URL";
  }

  /** @param {unknown} text @param {unknown} [base] */
  static canParse(text, base) {
    return partsOf(text, base) !== null;
  }

  /** @param {unknown} text @param {unknown} [base] */
  static parse(text, base) {
    return URL.canParse(text, base) ? new URL(text, base) : null;
  }
}
