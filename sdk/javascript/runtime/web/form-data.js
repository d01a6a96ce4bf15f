// `FormData`. That of the package which has `Blob` and `File` groups its entries by name, but their order matters to servers.

import { library } from "../libraries.js";

const { Blob, File } = library("formdata-node");

/** @typedef {[name: string, value: any]} Entry */

/** @param {unknown} name @param {any} value @param {unknown} filename @returns {Entry} */
function entryOf(name, value, filename) {
  if (!(value instanceof Blob)) {
    if (filename !== undefined) throw new TypeError("only a Blob can have a file name in FormData");
    return [`${name}`, `${value}`];
  }
  if (value instanceof File && filename === undefined) return [`${name}`, value];

  const { type, lastModified } = value;
  return [`${name}`, new File([value], `${filename ?? "blob"}`, { type, lastModified })];
}

export class FormData {
  /** @type {Entry[]} */
  #entries = [];

  /** @param {unknown} name @param {unknown} value @param {unknown} [filename] */
  append(name, value, filename) {
    this.#entries.push(entryOf(name, value, filename));
  }

  /** Keeps the place of the first such entry. @param {unknown} name @param {unknown} value @param {unknown} [filename] */
  set(name, value, filename) {
    const entry = entryOf(name, value, filename);
    const first = this.#entries.findIndex(([other]) => other === entry[0]);
    this.delete(name);
    this.#entries.splice(first < 0 ? Infinity : first, 0, entry);
  }

  /** @param {unknown} name */
  delete(name) {
    this.#entries = this.#entries.filter(([other]) => other !== `${name}`);
  }

  /** @param {unknown} name */
  getAll(name) {
    return this.#entries.filter(([other]) => other === `${name}`).map(([, value]) => value);
  }

  /** @param {unknown} name */
  get(name) {
    return this.getAll(name)[0] ?? null;
  }

  /** @param {unknown} name */
  has(name) {
    return this.getAll(name).length > 0;
  }

  *entries() {
    for (let at = 0; at < this.#entries.length; at++) yield [...this.#entries[at]];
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

  get [Symbol.toStringTag]() {
    return "FormData";
  }
}
