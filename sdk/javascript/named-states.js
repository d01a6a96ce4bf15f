// Chooses the stores of an operator's named states for a call, and writes their changes when the bridge needs them.

import { CachedListStore, CachedMapStore, Collections } from "./cached-stores.js";
import { shown } from "./failures.js";
import { Store } from "./stores.js";

/** @typedef {import("./states.js").State} State */

/** Items with a time to live are cached only during a call, and do not expire in it. That has to be short in comparison. */
const CACHED_TTL_MIN_MS = 60_000;

/** @param {State} state */
const idOf = (state) => `${state?.kind} ${state?.name}`;

/** @param {State} state */
const isMap = ({ kind }) => kind === "map" || kind === "broadcast";

/** @param {State} state */
const hasKeys = ({ kind }) => kind === "map" || kind === "list";

/** The named states of an operator in one instance. */
export class NamedStates {
  collections = new Collections();
  /** Each state with its store for the current call. @type {{ state: State, isMap: boolean, hasKeys: boolean, store: any }[]} */
  declared;
  /** @type {import("./stores.js").Services | undefined} */
  host;

  /** @param {State[]} states @param {import("./values.js").Values} values */
  constructor(states, values) {
    this.states = states;
    this.values = values;
    this.declared = states.map((state) => ({ state, isMap: isMap(state), hasKeys: hasKeys(state), store: undefined }));
  }

  /** Passes on a request. The stores outlive the call that has made them. @param {string} request */
  request(request) {
    return /** @type {import("./stores.js").Services} */ (this.host).request(request);
  }

  /**
   * @param {any} given @param {import("./stores.js").Services} host
   * @param {import("./entries.js").Entry[]} entries @param {() => number} countEvents
   */
  beginCall(given, host, entries, countEvents) {
    const { collectionBytes, events } = given;
    this.host = host;
    if (collectionBytes === undefined) {
      this.collections.write();
      this.collections = new Collections();
    }

    const { collections } = this;
    collections.bytesMax = collectionBytes ?? 0;
    collections.call = { countEvents, listKeys: () => keysOf(events, entries) };

    this.declared.forEach((declared, at) => {
      const cached = collections.stores[at];
      if (cached) {
        cached.misses = 0;
        return;
      }

      declared.store = new Store(this.values, this, given.states[at], declared.isMap);
      if (collectionBytes === undefined || (declared.state.ttlMs ?? Infinity) < CACHED_TTL_MIN_MS) return;

      const Cached = declared.isMap ? CachedMapStore : CachedListStore;
      declared.store = collections.stores[at] = new Cached(declared.store, collections);
    });
  }

  /**
   * Writes the changes that a checkpoint would otherwise miss, and those that start a time to live.
   * @param {number | null} save
   */
  endCall(save) {
    this.declared.forEach((declared, at) => {
      const store = this.collections.stores[at];
      const expires = declared.state.ttlMs !== null;
      // The bridge asks for a save only after events that have keys.
      if (save !== null || !declared.hasKeys || expires) store?.write();
      if (expires) store?.forgetExpiring();
    });

    // These would keep the call's records in memory.
    this.collections.call = this.host = undefined;
  }
}

/** Returns the position of a state among those of an operator. @param {State} state @param {State[]} states */
export function positionOf(state, states) {
  const position = states.map(idOf).indexOf(idOf(state));
  if (position >= 0) return position;
  throw new TypeError(`the state ${shown(state?.name)} is not among the \`states\` of this operator`);
}

/** Returns the distinct keys of some events. @param {any[][]} events @param {import("./entries.js").Entry[]} entries */
function keysOf(events, entries) {
  const keys = new Set();
  for (let at = 0; at < events.length; at++) keys.add(entries[events[at][0]].text);
  return [...keys];
}
