// Named states, whose entries are read and written one by one. Their size does not slow a function down.

import { SAMPLED_RECORDS, fingerprint } from "./observing.js";
import { rememberOptions } from "./options.js";
import { mayHaveTags, thawState } from "./tags.js";
import { milliseconds } from "./windows.js";

/** @typedef {{ name: string, kind: string, ttlMs: number | null }} State */
/** @typedef {import("./stores.js").Key} Key */
/** @typedef {import("./stores.js").Store} Store */
/** @typedef {{ current: unknown, of(context: any): unknown, listCheck?: ListCheck }} Batch */

const { parse, stringify } = JSON;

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

/** Returns the text of an entry or element. @param {import("./values.js").Values} values @param {unknown} value */
const textOf = (values, value) => stringify(values.state(value));

/** The JSON of some recent keys of entries that are strings. In QuickJS, `stringify` costs far more than a look-up. */
const quoted = new Map();
const QUOTED_KEYS_MAX = 2_048;
const QUOTED_LENGTH_MAX = 128;

/** Returns the name of an entry whose key is not in `quoted`. @param {StoredMap["store"]} store @param {unknown} key */
function nameOf(store, key) {
  if (typeof key !== "string") return store.nameOf(key);

  const name = stringify(key);
  if (quoted.size === QUOTED_KEYS_MAX) quoted.clear();
  if (key.length <= QUOTED_LENGTH_MAX) quoted.set(key, name);
  return name;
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

// Each record gets new instances of the classes below. So they have neither private members nor a base class, which would
// double that cost in QuickJS. A method calls `batch.of` only for its error, after the context's function has ended.

/** The list of the current key, or of the subtask. */
export class StoredList {
  /**
   * @param {Batch} batch @param {unknown} context @param {Store | import("./cached-stores.js").CachedListStore} store
   * @param {Key} key @param {string} name
   */
  constructor(batch, context, store, key, name) {
    this.batch = batch;
    this.context = context;
    this.store = store;
    this.key = key;
    this.name = name;
    /** One for each read since the list was last cleared. @type {(() => void)[] | undefined} */
    this.checks = undefined;
  }

  /** @param {unknown[]} values */
  push(...values) {
    const { store } = this;
    if (this.batch.current !== this.context) this.batch.of(this.context);
    for (let at = 0; at < values.length; at++) store.add(this.key, stringify(store.values.state(values[at])));
  }

  clear() {
    if (this.batch.current !== this.context) this.batch.of(this.context);
    this.store.clear(this.key);
    this.checks = undefined;
  }

  /** @param {Iterable<unknown>} values */
  replace(values) {
    const all = [...values];
    this.clear();
    for (const value of all) this.push(value);
  }

  /** @returns {any[]} */
  toArray() {
    if (this.batch.current !== this.context) this.batch.of(this.context);
    const items = thawState(parse(this.store.read(this.key)));
    const check = this.batch.listCheck?.observe(this.name, items);
    if (check) (this.checks ??= []).push(check);
    return items;
  }

  get length() {
    if (this.batch.current !== this.context) this.batch.of(this.context);
    return this.store.count(this.key);
  }

  get isEmpty() {
    if (this.batch.current !== this.context) this.batch.of(this.context);
    return this.store.isEmpty(this.key);
  }

  [Symbol.iterator]() {
    return this.toArray().values();
  }

  /** Returns the objects that will be stored when the function ends. @returns {unknown[]} */
  pendingValues() {
    return [];
  }

  /** Called when the function ends. */
  end() {
    if (this.checks) for (const check of this.checks) check();
  }
}

/**
 * An object that the function holds.
 * @typedef {object} Lent
 * @property {string} name
 * @property {string | undefined} stored Its stored text, unless it has to be stored in any case.
 * @property {unknown} value
 */

/** The map of the current key, or a broadcast state. */
export class StoredMap {
  /**
   * @param {Batch} batch @param {unknown} context @param {Store | import("./cached-stores.js").CachedMapStore} store
   * @param {Key} key @param {string | undefined} readOnly Its name, if it is.
   */
  constructor(batch, context, store, key, readOnly) {
    this.batch = batch;
    this.context = context;
    this.store = store;
    this.key = key;
    this.readOnly = readOnly;
    /** By the texts of their keys. @type {Map<string, Lent> | undefined} */
    this.lent = undefined;
  }

  /** @param {unknown} key */
  get(key) {
    const { store } = this;
    if (this.batch.current !== this.context) this.batch.of(this.context);
    const name = quoted.get(key) ?? nameOf(store, key);
    const lent = this.lent?.get(name);
    if (lent) return lent.value;

    const text = store.get(this.key, name);
    if (text === undefined) return undefined;
    // Of all JSON, only numbers convert to a number, and that is faster than parsing them.
    const number = +text;
    if (number - number === 0) return number;

    const parsed = parse(text);
    if (typeof parsed !== "object" || parsed === null) return parsed;

    const hasTags = mayHaveTags(text);
    const value = hasTags ? thawState(parsed) : parsed;
    if (typeof value !== "object" || value === null) return value;

    // An unchanged value may have another text now, if its class has changed or another language has written it.
    const stored = hasTags || this.readOnly !== undefined ? textOf(store.values, value) : text;
    (this.lent ??= new Map()).set(name, { name, stored, value });
    return value;
  }

  /** @param {unknown} key */
  has(key) {
    if (this.batch.current !== this.context) this.batch.of(this.context);
    return this.store.get(this.key, quoted.get(key) ?? nameOf(this.store, key)) !== undefined;
  }

  /** @param {unknown} key @param {unknown} value */
  set(key, value) {
    const { store } = this;
    if (this.batch.current !== this.context) this.batch.of(this.context);
    const name = quoted.get(key) ?? nameOf(store, key);

    // An object that came from this entry is encoded when the function ends, so encoding it now would be wasted.
    const lent = this.lent?.get(name);
    if (lent && lent.value === value && this.readOnly === undefined) {
      lent.stored = undefined;
      return this;
    }

    // The quotient is 1 for finite numbers other than 0 and -0.
    const isNumber = typeof value === "number" && value / value === 1;
    const stored = isNumber ? "" + value : stringify(typeof value === "string" ? value : store.values.state(value));
    if (this.readOnly !== undefined) throw refusedChange(this.readOnly);

    store.put(this.key, name, stored);
    if (typeof value === "object" && value !== null) (this.lent ??= new Map()).set(name, { name, stored, value });
    else this.lent?.delete(name);
    return this;
  }

  /** @param {unknown} key */
  delete(key) {
    const { store } = this;
    if (this.batch.current !== this.context) this.batch.of(this.context);
    const name = quoted.get(key) ?? nameOf(store, key);
    if (this.readOnly !== undefined) throw refusedChange(this.readOnly);

    const had = store.get(this.key, name) !== undefined;
    store.remove(this.key, name);
    this.lent?.delete(name);
    return had;
  }

  clear() {
    if (this.batch.current !== this.context) this.batch.of(this.context);
    if (this.readOnly !== undefined) throw refusedChange(this.readOnly);

    this.store.clear(this.key);
    this.lent = undefined;
  }

  get size() {
    if (this.batch.current !== this.context) this.batch.of(this.context);
    return this.store.count(this.key);
  }

  get isEmpty() {
    if (this.batch.current !== this.context) this.batch.of(this.context);
    return this.store.isEmpty(this.key);
  }

  entries() {
    const { store } = this;
    const pairs = pairsOf(this);
    for (let at = 0; at < pairs.length; at++) {
      const pair = pairs[at];
      const value = pair[1];
      if (typeof value !== "object" || value === null) continue;

      const name = quoted.get(pair[0]) ?? nameOf(store, pair[0]);
      const lent = (this.lent ??= new Map()).get(name);
      if (lent) pair[1] = lent.value;
      else this.lent.set(name, { name, stored: textOf(store.values, value), value });
    }
    return pairs.values();
  }

  keys() {
    return pairsOf(this)
      .map((pair) => pair[0])
      .values();
  }

  values() {
    return Array.from(this.entries(), (pair) => pair[1]).values();
  }

  /** @param {(value: unknown, key: unknown) => void} see */
  forEach(see) {
    for (const pair of this.entries()) see(pair[1], pair[0]);
  }

  [Symbol.iterator]() {
    return this.entries();
  }

  pendingValues() {
    return Array.from(this.lent?.values() ?? [], ({ value }) => value);
  }

  /** Stores the values that were changed in place. */
  end() {
    if (this.lent) this.lent.forEach(storeIfChanged, this);
  }
}

/** @this {StoredMap} @param {Lent} lent */
function storeIfChanged({ name, stored, value }) {
  const text = stringify(this.store.values.state(value));
  if (text === stored) return;

  if (this.readOnly !== undefined) throw refusedChange(this.readOnly);
  this.store.put(this.key, name, text);
}

/** Returns new copies of all entries. @param {StoredMap} map @returns {[unknown, unknown][]} */
function pairsOf({ batch, context, store, key }) {
  batch.of(context);
  return thawState(parse(store.read(key)));
}

/** @param {string} name */
function refusedChange(name) {
  return new TypeError(`the broadcast state '${name}' can be changed only by the function of the broadcast stream`);
}
