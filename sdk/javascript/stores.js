// Reads and writes the texts of a named state, with one request for each access (`sdk/services/src/states.rs`). The *name*
// of a map's entry is the text of that entry's key.

/** @typedef {string | null} Key The text of a record's key, or null in a state without keys. */
/** @typedef {{ request(request: string): string }} Services */

/** Gives equal keys one text. @param {string} _ @param {any} value */
export function sorted(_, value) {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([one], [another]) => (one < another ? -1 : 1)));
}

/** A map or a list for each key. */
export class Store {
  /** @param {import("./values.js").Values} values @param {Services} services @param {unknown} handle @param {boolean} isMap */
  constructor(values, services, handle, isMap) {
    this.values = values;
    this.services = services;
    this.handle = JSON.stringify(handle);
    this.isMap = isMap;
  }

  /** Sends a request about one key. @param {string} operation @param {Key} key @param {string} [more] Further arguments. */
  ask(operation, key, more = "") {
    return this.services.request(`{"${operation}":[${this.handle},${JSON.stringify(key)}${more}]}`);
  }

  /** Returns the JSON of all elements, or of all pairs of key and value. @param {Key} key */
  read(key) {
    return this.ask(this.isMap ? "entries" : "elements", key);
  }

  /** @param {Key} key @returns {number} */
  count(key) {
    return JSON.parse(this.read(key)).length;
  }

  /** @param {Key} key */
  isEmpty(key) {
    return this.ask("isEmpty", key) === "true";
  }

  /** @param {Key} key */
  clear(key) {
    this.ask("clear", key);
  }

  /** @param {Key} key @param {string} text */
  add(key, text) {
    this.ask("add", key, `,${text}`);
  }

  /** @param {unknown} entryKey */
  nameOf(entryKey) {
    return JSON.stringify(this.values.key(entryKey), sorted);
  }

  /** @param {Key} key @param {string} name */
  get(key, name) {
    return this.ask("get", key, `,${name}`).slice(1, -1) || undefined;
  }

  /** @param {Key} key @param {string} name @param {string} text */
  put(key, name, text) {
    this.ask("put", key, `,${name},${text}`);
  }

  /** @param {Key} key @param {string} name */
  remove(key, name) {
    this.ask("remove", key, `,${name}`);
  }
}
