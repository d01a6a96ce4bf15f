// The keys and states that stay decoded between calls. The bridge decides when they are saved or dropped, and bounds their
// number (`sdk/core/PROTOCOL.md`).

import { copyOf, thawState, thawedCopy } from "./tags.js";

/**
 * @typedef {object} Entry
 * @property {unknown} key It is frozen.
 * @property {unknown} state
 * @property {string | undefined} text Of the key, for requests.
 * @property {boolean} isWritten
 */

/** Returns a copy of the key, which a function may change. @param {Entry} entry */
export const keyOf = ({ key }) => thawedCopy(key);

/** An operator's entries. */
export class Entries {
  /** @type {Entry[]} */
  list = [];
  /**
   * 1 at the position of each state that was read or written since it was saved, and so may have changed in place. Searching
   * bytes keeps a flush cheap if few states were used.
   */
  used = new Uint8Array(0);
  /** The positions of states that are too large to copy after each record. @type {Set<number> | undefined} */
  uncopied;
  /** @type {import("./named-states.js").NamedStates | undefined} */
  named;

  /** @param {import("./values.js").Values} values @param {import("./failures.js").Blame} blame */
  constructor(values, blame) {
    this.values = values;
    this.blame = blame;
  }

  /** @param {any[][]} rows @param {boolean} hasTags @param {boolean} hasNamedStates */
  append(rows, hasTags, hasNamedStates) {
    const { list, used } = this;
    for (let at = 0; at < rows.length; at++) {
      const row = rows[at];
      const stored = row[1] ?? undefined;
      const state = hasTags ? thawState(stored) : stored;
      list.push({ key: row[0], state, text: hasNamedStates ? row[2] : undefined, isWritten: false });
    }

    if (list.length <= used.length) return;
    this.used = new Uint8Array(2 * list.length);
    this.used.set(used);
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
    for (const place of new Set(events.map((event) => event[0]))) {
      const entry = this.list[place];
      try {
        if (this.used[place]) this.values.state(entry.state);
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
    const { list, used, uncopied } = this;
    const freeze = this.values.state;
    const saved = [];
    const usedInList = used.subarray(0, list.length);
    let place = save === null ? -1 : usedInList.indexOf(1, save);
    this.uncopied = undefined;

    try {
      for (; place >= 0; place = usedInList.indexOf(1, place + 1)) {
        const entry = list[place];
        saved.push([place, entry.state === undefined ? null : freeze(entry.state), entry.isWritten]);
        entry.isWritten = false;
        used[place] = 0;
      }

      if (keep !== null && keep < list.length) list.length = keep;

      if (!uncopied) return saved;
      for (place of uncopied) {
        if (list[place]?.state) list[place].state = copyOf(list[place].state, freeze);
      }
    } catch (error) {
      throw this.blame(error, "key of the state", keyOf(list[place]));
    }
    return saved;
  }
}
