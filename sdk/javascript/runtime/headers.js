// `Headers`.

/** The form of a header's name, and of a method. */
export const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;

/** @param {unknown} name */
function nameOf(name) {
  if (!TOKEN.test(`${name}`)) throw new TypeError(`"${name}" is an invalid header name`);
  return `${name}`.toLowerCase();
}

/** An error does not show the value, which may be secret. @param {unknown} name @param {unknown} value */
function valueOf(name, value) {
  const text = `${value}`.replace(/^[ \t\r\n]+|[ \t\r\n]+$/g, "");
  if (text.includes("\0") || /[\r\n\u0100-\uffff]/.test(text)) throw new TypeError(`the header "${name}" has an invalid value`);
  return text;
}

export class Headers {
  /** @type {Map<string, string[]>} */
  #values = new Map();

  /** @param {any} given */
  constructor(given = {}) {
    for (const [name, value] of given[Symbol.iterator] ? given : Object.entries(given)) this.append(name, value);
  }

  /** @param {unknown} name @param {unknown} value */
  append(name, value) {
    const key = nameOf(name);
    this.#values.set(key, [...(this.#values.get(key) ?? []), valueOf(name, value)]);
  }

  /** @param {unknown} name @param {unknown} value */
  set(name, value) {
    this.#values.set(nameOf(name), [valueOf(name, value)]);
  }

  /** @param {unknown} name */
  get(name) {
    return this.#values.get(nameOf(name))?.join(", ") ?? null;
  }

  /** @param {unknown} name */
  has(name) {
    return this.#values.has(nameOf(name));
  }

  /** @param {unknown} name */
  delete(name) {
    this.#values.delete(nameOf(name));
  }

  getSetCookie() {
    return [...(this.#values.get("set-cookie") ?? [])];
  }

  /** @returns {Generator<[string, string]>} */
  *entries() {
    for (const name of [...this.#values.keys()].sort()) {
      const values = this.#values.get(name) ?? [];
      if (name === "set-cookie") for (const value of values) yield [name, value];
      else if (values.length > 0) yield [name, values.join(", ")];
    }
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

  /** @param {number} _ @param {object} options @param {Function} inspect */
  [Symbol.for("nodejs.util.inspect.custom")](_, options, inspect) {
    return `Headers ${inspect(Object.fromEntries(this), options)}`;
  }

  get [Symbol.toStringTag]() {
    return "Headers";
  }
}
