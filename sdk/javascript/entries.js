// The keys and states that stay decoded between calls. The bridge decides when they are saved or dropped, and bounds their
// number (`sdk/core/PROTOCOL.md`).

import { copyOf, thawState, thawedCopy } from "./tags.js";

/**
 * @typedef {object} Entry
 * @property {unknown} key It is frozen.
 * @property {unknown} state
 * @property {string | undefined} text Of the key, for requests.
 * @property {boolean} isUsed Whether the state was read or written since it was saved. It may have been changed in place.
 * @property {boolean} isWritten
 */

/** Returns a copy of the key, which a function may change. @param {Entry} entry */
export const keyOf = ({ key }) => thawedCopy(key);

/** Maximum length of the JSON of a state that is checked for every event. */
const CHECKED_LENGTH_MAX = 1024;

/** Detects that a small state has changed between two events of its key, which only a shared object can cause. */
export class SharingCheck {
  /** Each state after its last event, or null once it is too large. @type {WeakMap<Entry, string | null>} */
  texts = new WeakMap();

  /** @param {import("./values.js").Values} values */
  constructor(values) {
    this.values = values;
  }

  /** @param {Entry} entry */
  beforeEvent(entry) {
    const expected = this.texts.get(entry);
    if (!expected || expected === this.textOf(entry)) return;

    throw new TypeError(
      "the state of this key was changed while another key was processed, because they share an object. " +
        "Copy a shared object, such as a default, before you put it into a state",
    );
  }

  /** @param {Entry} entry */
  afterEvent(entry) {
    if (this.texts.get(entry) === null) return;

    const text = this.textOf(entry);
    this.texts.set(entry, text.length <= CHECKED_LENGTH_MAX ? text : null);
  }

  /** @param {Entry} entry */
  textOf({ state }) {
    return JSON.stringify(this.values.state(state ?? null));
  }
}

/** One call's access to an operator's entries. */
export class Entries {
  /** The positions of states that are too large to copy after each record. @type {Set<number> | undefined} */
  uncopied;

  /** @param {Entry[]} list @param {import("./values.js").Values} values @param {import("./failures.js").Blame} blame */
  constructor(list, values, blame) {
    this.list = list;
    this.values = values;
    this.blame = blame;
  }

  /** @param {any[][]} rows @param {boolean} hasTags */
  append(rows, hasTags) {
    const { list } = this;
    for (let at = 0; at < rows.length; at++) {
      const row = rows[at];
      const stored = row[1] ?? undefined;
      list.push({ key: row[0], state: hasTags ? thawState(stored) : stored, text: row[2], isUsed: false, isWritten: false });
    }
  }

  /**
   * Returns a text that shows whether a record has changed a state in place, which renews its time to live. Large states are
   * compared only by the bridge, once for each call.
   * @param {Entry} entry
   */
  snapshot({ state, isWritten }) {
    if (isWritten || typeof state !== "object" || state === null || !this.values.isCopied(state)) return undefined;
    return JSON.stringify(this.values.state(state));
  }

  /** Makes a state private after a record has used it. @param {number} place @param {unknown} previous */
  settle(place, previous) {
    const entry = this.list[place];
    const { state } = entry;
    if (typeof state !== "object" || state === null) return;

    entry.state = this.values.kept(state, previous);
    if (entry.state === state) (this.uncopied ??= new Set()).add(place);
  }

  /**
   * Fails if the state of an event's key cannot be stored. A change in place would otherwise fail only the next checkpoint.
   * @param {any[][]} events
   */
  checkStates(events) {
    for (const entry of new Set(events.map(([place]) => this.list[place]))) {
      try {
        if (entry?.isUsed) this.values.state(entry.state);
      } catch (error) {
        throw this.blame(error, "key of the state", keyOf(entry));
      }
    }
  }

  /**
   * Ends a call, and returns the states that the bridge has asked for.
   * @param {number | null} save @param {number | null} keep
   */
  endCall(save, keep) {
    const { list } = this;
    const freeze = this.values.state;
    const saved = [];
    let place = save ?? list.length;

    try {
      for (; place < list.length; place++) {
        const entry = list[place];
        if (!entry.isUsed) continue;
        saved.push([place, entry.state === undefined ? null : freeze(entry.state), entry.isWritten]);
        entry.isUsed = entry.isWritten = false;
      }

      if (keep !== null && keep < list.length) list.length = keep;

      if (!this.uncopied) return saved;
      for (place of this.uncopied) {
        if (list[place]?.state) list[place].state = copyOf(list[place].state, freeze);
      }
    } catch (error) {
      throw this.blame(error, "key of the state", keyOf(list[place]));
    }
    return saved;
  }
}
