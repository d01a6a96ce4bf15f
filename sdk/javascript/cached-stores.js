// Caches maps and lists between calls, and loads and writes them for many keys at once (`sdk/core/PROTOCOL.md`).
//
// The cache holds texts, so it shares no object with the application. A small collection is cached whole. Of a large one,
// the cache has only the size and the entries that were used.
//
// Invariant: a map's unwritten changes are also among its cached entries, so the host is asked only for what it has.

import { copyPlain } from "./codec.js";

/** @typedef {import("./stores.js").Key} Key */
/** @typedef {import("./stores.js").Store} Store */
/**
 * What is known about a collection that is not cached whole.
 * @typedef {object} Large
 * @property {number | undefined} size
 * @property {Map<string, string | null> | undefined} entries Some entries of a map. Null stands for one that does not exist.
 * @property {number} spentBytes The cost of the requests for it.
 * @property {number} triedBytes The size that it is known to exceed.
 */

/** The approximate memory of a cached key and of an entry or element, apart from their texts. */
const KEY_BYTES = 300;
const ITEM_BYTES = 100;

/** The first use of a key loads its collection up to this size. Loading more for one access would waste time. */
const SMALL_BYTES_MAX = 2_048;

/** A request takes about as long as loading this many bytes. */
const REQUEST_BYTES = 256;

/** A large collection is loaded after all if it is at most this many times the size that its requests have cost. */
const RETRY_FACTOR = 4;

/** One load, and the growth between two writes, are at most this fraction of the limit. */
const LIMIT_DIVISOR = 4;

/** When the cache is emptied, each state keeps the sizes of some collections that would take long to count again. */
const KEPT_SIZE_MIN = 256;
const KEPT_SIZES_MAX = 1_024;

/** A state loads the keys of a whole call only if its events have missed so often. It may be one that few of them use. */
const BATCH_MISSES_MIN = 4;
const EVENTS_PER_MISS_MAX = 4;

const ROWS_PER_REQUEST_MAX = 1_024;

const SURROGATE = /[\ud800-\udfff]/;

const { stringify } = JSON;
const { isSafeInteger } = Number;
const { keys: namesOf } = Object;

/** @param {number} [size] @returns {Large} */
const newLarge = (size) => ({ size, entries: undefined, spentBytes: 0, triedBytes: SMALL_BYTES_MAX });

/** Returns whether the JSON of a value is canonical. @param {unknown} part */
const isKeyPart = (part) => typeof part === "string" || isSafeInteger(part);

/** Orders texts like the host's UTF-8, in which surrogate pairs come last. @param {string} one @param {string} other */
function byCodePoints(one, other) {
  let at = 0;
  while (at < one.length && one[at] === other[at]) at++;
  return (one.codePointAt(at) ?? -1) - (other.codePointAt(at) ?? -1);
}

/** The cached maps and lists of one operator. */
export class Collections {
  /** By the positions of their states. @type {(CachedMapStore | CachedListStore | undefined)[]} */
  stores = [];
  bytes = 0;
  bytesMax = 0;
  trimAtBytes = 0;
  /** The call that is running. @type {{ countEvents(): number, listKeys(): Key[] } | undefined} */
  call;

  /** Writes all changes to the host. */
  write() {
    for (const store of this.stores) store?.write();
  }

  /** Writes all changes, and empties the cache if it is full. */
  trim() {
    this.write();
    if (this.bytes > this.bytesMax) {
      for (const store of this.stores) store?.forget();
      this.bytes = 0;
    }
    this.trimAtBytes = Math.min(this.bytes + this.bytesMax / LIMIT_DIVISOR, this.bytesMax);
  }
}

/** @template {{ length: number }} Whole */
class CachedStore {
  /** The number of loads in the current call. */
  misses = 0;
  /** @type {Map<Key, Whole>} */
  wholes = new Map();
  /** @type {Map<Key, Large>} */
  larges = new Map();
  /** With a time to live: the keys that were in `larges` at the end of a call. @type {Set<Key>} */
  wereLarge = new Set();
  /** @type {Map<Key, any>} */
  changes = new Map();
  /** The keys whose stored items have to be removed before `changes` are written. @type {Set<Key>} */
  cleared = new Set();

  /** @param {Store} host @param {Collections} cache @param {Kind<Whole>} kind */
  constructor(host, cache, kind) {
    this.host = host;
    this.values = host.values;
    this.cache = cache;
    this.kind = kind;
  }

  /** @param {Key} key */
  read(key) {
    const whole = this.wholes.get(key) ?? this.find(key);
    if (whole) return this.kind.textOf(whole);

    this.write();
    const text = this.host.read(key);
    this.largeOf(key).spentBytes += REQUEST_BYTES + text.length;
    return text;
  }

  /** @param {Key} key */
  count(key) {
    const whole = this.wholes.get(key) ?? this.find(key);
    if (whole) return whole.length;

    const large = this.largeOf(key);
    if (large.size === undefined) {
      this.write();
      large.size = Number(this.host.ask("count", key));
    }
    return large.size;
  }

  /** @param {Key} key */
  isEmpty(key) {
    const whole = this.wholes.get(key) ?? this.find(key);
    if (whole) return whole.length === 0;

    const large = this.largeOf(key);
    if (large.size !== undefined) return large.size === 0;

    this.write();
    large.spentBytes += REQUEST_BYTES;
    return this.host.isEmpty(key);
  }

  /** @param {Key} key */
  clear(key) {
    const whole = this.wholes.get(key);
    if (whole && whole.length === 0) return;

    this.cleared.add(key);
    this.changes.delete(key);
    this.larges.delete(key);
    this.wereLarge.delete(key);
    this.wholes.set(key, this.kind.newWhole());
    if (!whole) this.grow(KEY_BYTES + (key?.length ?? 0));
  }

  /** Writes all changes to the host. */
  write() {
    if (this.cleared.size > 0) {
      this.send("clearAll", [...this.cleared]);
      this.cleared.clear();
    }
    if (this.changes.size > 0) {
      this.send(this.kind.write, [...this.changes]);
      this.changes.clear();
    }
  }

  /** Drops all items, which must have been written. */
  forget() {
    /** @type {[Key, number][]} */
    const sizes = [];
    const note = (/** @type {Key} */ key, size = 0) => size >= KEPT_SIZE_MIN && sizes.push([key, size]);
    this.wholes.forEach((whole, key) => note(key, whole.length));
    this.larges.forEach((large, key) => note(key, large.size));
    sizes.sort((one, other) => other[1] - one[1]);

    this.wholes.clear();
    this.wereLarge.clear();
    this.larges = new Map(sizes.slice(0, KEPT_SIZES_MAX).map(([key, size]) => [key, newLarge(size)]));
  }

  /** Drops all items and sizes, which must have been written. */
  forgetExpiring() {
    for (const key of this.larges.keys()) this.wereLarge.add(key);
    this.larges.clear();
    this.wholes.clear();
  }

  /** @param {number} addedBytes */
  grow(addedBytes) {
    const { cache } = this;
    cache.bytes += addedBytes;
    if (cache.bytes > cache.trimAtBytes) cache.trim();
  }

  /** @param {string} operation @param {unknown[]} rows */
  send(operation, rows) {
    const { services, handle } = this.host;
    for (let start = 0; start < rows.length; start += ROWS_PER_REQUEST_MAX) {
      services.request(`{"${operation}":[${handle},${stringify(rows.slice(start, start + ROWS_PER_REQUEST_MAX))}]}`);
    }
  }

  /** Takes a key whose collection is not cached whole. Returns the collection if it is now. @param {Key} key */
  find(key) {
    // Trimming after the load could drop what the caller needs.
    this.grow(0);

    const large = this.larges.get(key);
    if (!large && this.wereLarge.has(key)) {
      this.larges.set(key, newLarge());
    } else if (!large) {
      this.load([key, ...this.othersToLoad(key)], SMALL_BYTES_MAX);
    } else if (large.spentBytes >= large.triedBytes) {
      const bytesMax = Math.min(large.spentBytes * RETRY_FACTOR, Math.floor(this.cache.bytesMax / LIMIT_DIVISOR));
      if (bytesMax > large.triedBytes) {
        large.triedBytes = bytesMax;
        this.write();
        this.load([key], bytesMax);
      }
    }
    return this.wholes.get(key);
  }

  /** Takes a key for which `find` has just returned nothing. @param {Key} key */
  largeOf(key) {
    return /** @type {Large} */ (this.larges.get(key));
  }

  /** @param {Key} key */
  othersToLoad(key) {
    const { wholes, larges, wereLarge } = this;
    const { call } = this.cache;
    this.misses++;
    if (key === null || !call || this.misses < BATCH_MISSES_MIN) return [];
    if (this.misses * EVENTS_PER_MISS_MAX < call.countEvents()) return [];

    const unknown = call.listKeys().filter((other) => !wholes.has(other) && other !== key);
    if (larges.size === 0 && wereLarge.size === 0) return unknown;
    return unknown.filter((other) => !larges.has(other) && !wereLarge.has(other));
  }

  /** @param {Key[]} keys @param {number} bytesMax */
  load(keys, bytesMax) {
    const { wholes, larges, changes, kind } = this;
    const request = `{"${kind.load}":[${this.host.handle},${stringify(keys)},${bytesMax}]}`;
    const answer = this.host.services.request(request);
    const loaded = JSON.parse(answer);

    let items = 0;
    for (let at = 0; at < loaded.length; at++) {
      const key = keys[at];
      const collection = loaded[at];
      if (collection) {
        const whole = kind.wholeOf(collection, changes, key);
        items += whole.length;
        wholes.set(key, whole);
      } else if (!larges.has(key)) {
        larges.set(key, newLarge());
      }
    }

    if (loaded[0]) larges.delete(keys[0]);
    this.cache.bytes += request.length + answer.length + loaded.length * KEY_BYTES + items * ITEM_BYTES;
  }
}

/**
 * How maps and lists differ.
 * @template Whole
 * @typedef {object} Kind
 * @property {string} load The request that reads them.
 * @property {string} write The request that takes their changes.
 * @property {() => Whole} newWhole
 * @property {(loaded: any, changes: Map<Key, any>, key: Key) => Whole} wholeOf
 * @property {(whole: Whole) => string} textOf
 */

/**
 * The texts of a map's entries by their names, and their number. It is a plain object, which the native parser
 * builds without the interpreter. Names are JSON, so none equals `length` or an inherited property.
 * @typedef {{ [name: string]: any, length: number }} WholeMap
 */

/** @type {Kind<WholeMap>} */
const MAPS = {
  load: "loadMaps",
  write: "putEntries",
  newWhole: () => ({ length: 0 }),
  wholeOf(loaded) {
    loaded.length = namesOf(loaded).length;
    return loaded;
  },
  textOf(whole) {
    const names = namesOf(whole);
    names.splice(names.indexOf("length"), 1);
    names.sort(SURROGATE.test(names.join("")) ? byCodePoints : undefined);

    for (let at = 0; at < names.length; at++) names[at] = `[${names[at]},${whole[names[at]]}]`;
    return `[${names.join(",")}]`;
  },
};

/** @type {Kind<string[]>} */
const LISTS = {
  load: "loadLists",
  write: "addElements",
  newWhole: () => [],
  wholeOf: (loaded, changes, key) => (changes.has(key) ? loaded.concat(changes.get(key)) : loaded),
  textOf: (whole) => `[${whole.join(",")}]`,
};

/**
 * Like a `Store` of maps. Its names are canonical, so that they equal those from the host.
 * @extends {CachedStore<WholeMap>}
 */
export class CachedMapStore extends CachedStore {
  /** The canonical texts of unusual keys. @type {Map<string, string>} */
  names = new Map();

  /** @param {Store} host @param {Collections} cache */
  constructor(host, cache) {
    super(host, cache, MAPS);
  }

  /** @param {unknown} entryKey */
  nameOf(entryKey) {
    if (isSafeInteger(entryKey)) return "" + entryKey;
    const plain = copyPlain(entryKey);
    if (Array.isArray(plain) && plain.every(isKeyPart)) return stringify(plain);

    const text = this.host.nameOf(entryKey);
    let name = this.names.get(text);
    if (name === undefined) {
      name = this.host.services.request(`{"keyText":${text}}`);
      this.names.set(text, name);
      this.grow(ITEM_BYTES + text.length + name.length);
    }
    return name;
  }

  /** @param {Key} key @param {string} name @returns {string | undefined} */
  get(key, name) {
    const whole = this.wholes.get(key) ?? this.find(key);
    return whole ? whole[name] : (this.entryOf(key, name) ?? undefined);
  }

  /** @param {Key} key @param {string} name @param {string} text */
  put(key, name, text) {
    const whole = this.wholes.get(key) ?? this.find(key);
    if (!whole) return this.changeLarge(key, name, text);

    const earlier = whole[name];
    whole[name] = text;
    const changes = this.changes.get(key);
    if (changes) changes[name] = text;
    else this.changes.set(key, { [name]: text });

    if (earlier === undefined) {
      whole.length++;
      this.grow(ITEM_BYTES + name.length + text.length);
    } else if (text.length !== earlier.length) {
      this.grow(text.length - earlier.length);
    }
  }

  /** @param {Key} key @param {string} name */
  remove(key, name) {
    const whole = this.wholes.get(key) ?? this.find(key);
    if (!whole) return this.changeLarge(key, name, null);
    if (whole[name] === undefined) return;

    delete whole[name];
    whole.length--;
    this.changesOf(key)[name] = null;
  }

  forget() {
    super.forget();
    this.names.clear();
  }

  /** @param {Key} key @returns {Record<string, string | null>} */
  changesOf(key) {
    let changes = this.changes.get(key);
    if (!changes) this.changes.set(key, (changes = {}));
    return changes;
  }

  /** Returns an entry of a large map. @param {Key} key @param {string} name */
  entryOf(key, name) {
    const large = this.largeOf(key);
    large.entries ??= new Map();

    let text = large.entries.get(name);
    if (text === undefined) {
      text = this.host.get(key, name) ?? null;
      large.entries.set(name, text);
      large.spentBytes += REQUEST_BYTES;
      this.cache.bytes += ITEM_BYTES + name.length + (text?.length ?? 0);
    }
    return text;
  }

  /** @param {Key} key @param {string} name @param {string | null} text */
  changeLarge(key, name, text) {
    const large = this.largeOf(key);
    if (large.size !== undefined) {
      const hadEntry = this.entryOf(key, name) !== null;
      large.size += Number(text !== null) - Number(hadEntry);
    }

    large.entries ??= new Map();
    const earlier = large.entries.get(name);
    let addedBytes = (text?.length ?? 0) - (earlier?.length ?? 0);
    if (earlier === undefined) addedBytes += ITEM_BYTES + name.length;

    large.entries.set(name, text);
    this.changesOf(key)[name] = text;
    this.grow(addedBytes);
  }
}

/** Like a `Store` of lists. Appending loads nothing. @extends {CachedStore<string[]>} */
export class CachedListStore extends CachedStore {
  /** @param {Store} host @param {Collections} cache */
  constructor(host, cache) {
    super(host, cache, LISTS);
  }

  /** @param {Key} key @param {string} text */
  add(key, text) {
    let addedBytes = ITEM_BYTES + text.length;
    const added = this.changes.get(key);
    if (added) {
      added.push(text);
    } else {
      this.changes.set(key, [text]);
      addedBytes += ITEM_BYTES + (key?.length ?? 0);
    }

    const whole = this.wholes.get(key);
    if (whole) {
      whole.push(text);
    } else {
      const large = this.larges.get(key);
      if (large?.size !== undefined) large.size++;
    }
    this.grow(addedBytes);
  }
}
