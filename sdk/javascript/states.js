// Named states, whose entries are read and written one by one. Their size does not slow a function down.

import { SAMPLED_RECORDS, fingerprint } from "./observing.js";
import { rememberOptions } from "./options.js";
import { thawState } from "./tags.js";
import { milliseconds } from "./windows.js";

/** @typedef {{ name: string, kind: string, ttlMs: number | null }} State */
/** @typedef {(operation: string, ...texts: string[]) => string} Ask Sends a request of `sdk/services/src/states.rs`. */

/** Maximum number of items that are checked for lost changes, for each read of a list. */
const OBSERVED_ITEMS_MAX = 100;

/** @param {string} kind @returns {(name: string, options?: { ttl?: import("./index.js").Duration }) => State} */
const described =
  (kind) =>
  (name, { ttl } = {}) => {
    if (typeof name !== "string") throw new TypeError(`a state needs a name: states.${kind}("seen")`);
    if (ttl !== undefined && kind.endsWith("List"))
      throw new TypeError(`the state '${name}' has no keys, so it cannot have a ttl`);
    return { name, kind, ttlMs: ttl === undefined ? null : milliseconds(ttl) };
  };

export const states = {
  map: described("map"),
  list: described("list"),
  broadcast: described("broadcast"),
  operatorList: described("operatorList"),
  unionList: described("unionList"),
};

rememberOptions(states, { map: 1, list: 1, broadcast: 1, operatorList: 1, unionList: 1 });

/** Gives equal keys one text. @param {string} _ @param {any} value */
export function sorted(_, value) {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([one], [another]) => (one < another ? -1 : 1)));
}

class Stored {
  /** @param {import("./values.js").Values} values @param {Ask} ask */
  constructor(values, ask) {
    this.freeze = values;
    this.ask = ask;
  }

  get isEmpty() {
    return this.ask("isEmpty") === "true";
  }

  /** @param {unknown} value */
  textOf(value) {
    return JSON.stringify(this.freeze.state(value));
  }

  /** @param {Parameters<Ask>} request @returns {any[]} */
  read(...request) {
    return thawState(JSON.parse(this.ask(...request)));
  }

  /** Returns the objects that will be stored when the function ends. @returns {unknown[]} */
  pendingValues() {
    return [];
  }
}

/** Warns, once for an operator, that a change to an item of a list state is lost. */
export class ListCheck {
  #readsLeft = SAMPLED_RECORDS;
  #hasWarned = false;

  stopSampling() {
    this.#readsLeft = Infinity;
  }

  /** Returns a function that warns if the items have changed. @param {string} name @param {unknown[]} items */
  observe(name, items) {
    if (this.#hasWarned || items.length === 0 || this.#readsLeft-- <= 0) return undefined;

    // The function may sort or shorten its array.
    const observed = items.slice(-OBSERVED_ITEMS_MAX);
    const before = fingerprint(observed);
    return () => {
      if (this.#hasWarned || fingerprint(observed) === before) return;
      this.#hasWarned = true;
      console.warn(`an item of the list state '${name}' was changed in place, so the change is lost: store it with replace()`);
    };
  }
}

/** The list of the current key, or of the subtask. */
export class StoredList extends Stored {
  /** One for each read since the list was last cleared. @type {(() => void)[]} */
  #checks = [];
  #observe;

  /**
   * @param {import("./values.js").Values} values @param {Ask} ask
   * @param {(items: unknown[]) => (() => void) | undefined} observe
   */
  constructor(values, ask, observe) {
    super(values, ask);
    this.#observe = observe;
  }

  /** @param {unknown[]} values */
  push(...values) {
    for (const value of values) this.ask("add", this.textOf(value));
  }

  clear() {
    this.ask("clear");
    this.#checks.length = 0;
  }

  /** @param {Iterable<unknown>} values */
  replace(values) {
    const all = [...values];
    this.clear();
    for (const value of all) this.push(value);
  }

  toArray() {
    const items = this.read("elements");
    const check = this.#observe(items);
    if (check) this.#checks.push(check);
    return items;
  }

  get length() {
    return this.read("elements").length;
  }

  [Symbol.iterator]() {
    return this.toArray().values();
  }

  /** Called when the function ends. */
  end() {
    for (const check of this.#checks) check();
  }
}

/** The map of the current key, or a broadcast state. */
export class StoredMap extends Stored {
  /** The objects that the function holds, by the texts of their keys. @type {Map<string, { stored: string, value: unknown }>} */
  #lent = new Map();
  #readOnly;

  /** @param {import("./values.js").Values} values @param {Ask} ask @param {string} [readOnly] Its name, if it is. */
  constructor(values, ask, readOnly) {
    super(values, ask);
    this.#readOnly = readOnly;
  }

  /** @param {unknown} key */
  #keyText(key) {
    return typeof key === "string" ? JSON.stringify(key) : JSON.stringify(this.freeze.key(key), sorted);
  }

  /** @param {Parameters<Ask>} request */
  #change(...request) {
    if (this.#readOnly !== undefined) {
      throw new TypeError(`the broadcast state '${this.#readOnly}' can be changed only by the function of the broadcast stream`);
    }
    this.ask(...request);
  }

  /** @param {string} key @param {unknown} value */
  #lend(key, value) {
    if (typeof value !== "object" || value === null) return value;
    if (!this.#lent.has(key)) this.#lent.set(key, { stored: this.textOf(value), value });
    return this.#lent.get(key)?.value;
  }

  /** @param {unknown} key */
  get(key) {
    const text = this.#keyText(key);
    return this.#lent.get(text)?.value ?? this.#lend(text, this.read("get", text)[0]);
  }

  /** @param {unknown} key */
  has(key) {
    return this.ask("get", this.#keyText(key)) !== "[]";
  }

  /** @param {unknown} key @param {unknown} value */
  set(key, value) {
    const [text, stored] = [this.#keyText(key), this.textOf(value)];
    this.#change("put", text, stored);
    if (typeof value === "object" && value !== null) this.#lent.set(text, { stored, value });
    else this.#lent.delete(text);
    return this;
  }

  /** @param {unknown} key */
  delete(key) {
    const [text, had] = [this.#keyText(key), this.has(key)];
    this.#change("remove", text);
    this.#lent.delete(text);
    return had;
  }

  clear() {
    this.#change("clear");
    this.#lent.clear();
  }

  get size() {
    return JSON.parse(this.ask("entries")).length;
  }

  entries() {
    return this.read("entries")
      .map(([key, value]) => [key, this.#lend(this.#keyText(key), value)])
      .values();
  }

  keys() {
    return this.read("entries")
      .map(([key]) => key)
      .values();
  }

  values() {
    return Array.from(this, ([, value]) => value).values();
  }

  /** @param {(value: unknown, key: unknown) => void} see */
  forEach(see) {
    for (const [key, value] of this) see(value, key);
  }

  [Symbol.iterator]() {
    return this.entries();
  }

  pendingValues() {
    return Array.from(this.#lent.values(), ({ value }) => value);
  }

  /** Stores the values that were changed in place. */
  end() {
    for (const [key, { stored, value }] of this.#lent) {
      const text = this.textOf(value);
      if (text !== stored) this.#change("put", key, text);
    }
    this.#lent.clear();
  }
}
