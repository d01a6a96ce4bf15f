// Time zones, from the database of the services, and the local one among them.

import { followOffsets } from "./local-time.js";
import { ask } from "./services.js";

/** Maximum number of periods that are kept of a zone. */
const PERIODS_MAX = 8;

/**
 * @typedef {object} Period In which a zone's offset is constant.
 * @property {string | null} name Of the zone. A POSIX rule has none.
 * @property {number} offsetMs
 * @property {boolean} isSummer
 * @property {number} from
 * @property {number} until
 */

export class Zone {
  #service;
  #text;
  /** The latest that were asked for. @type {Period[]} */
  #periods = [];

  /** @param {"zone" | "localZone"} service @param {string} text */
  constructor(service, text) {
    this.#service = service;
    this.#text = text;
    /** Its name in the database. */
    this.name = this.periodAt(0).name;
  }

  /** @param {number} ms @returns {Period} */
  periodAt(ms) {
    for (const period of this.#periods) {
      if (ms >= period.from && ms < period.until) return period;
    }

    const found = ask(this.#service, [this.#text, ms]);
    if (!found) throw new RangeError(`Invalid time zone specified: ${this.#text}`);

    const [name, offsetSeconds, , isSummer, from, until] = found;
    const period = { name, offsetMs: offsetSeconds * 1_000, isSummer, from: from ?? -Infinity, until: until ?? Infinity };
    this.#periods = [period, ...this.#periods].slice(0, PERIODS_MAX);
    return period;
  }
}

/** By their names in lower case. The database limits their number. @type {Map<string, Zone>} */
const zones = new Map();
/** @type {Zone | undefined} */
let local;

/** Returns the zone with a name, or the local one. Throws if there is none. @param {unknown} [name] @returns {Zone} */
export function zoneOf(name) {
  if (name === undefined) return local ?? zoneOf("UTC");

  const key = String(name).toLowerCase();
  const zone = zones.get(key) ?? new Zone("zone", String(name));
  zones.set(key, zone);
  return zone;
}

/** @param {string} variable */
function localZoneOf(variable) {
  try {
    return new Zone("localZone", variable);
  } catch {
    throw new RangeError(`the variable TZ is "${variable}", which is not a time zone: use a name such as "America/New_York"`);
  }
}

/** Makes `Date` and `Intl` follow a zone from now on. @param {string | undefined} variable The value of `TZ`. */
export function useLocalZone(variable) {
  const zone = variable === undefined ? undefined : localZoneOf(variable);
  local = zone?.name === "UTC" || zone?.name === "Etc/UTC" ? undefined : zone;
  followOffsets(zone && local && ((ms) => zone.periodAt(ms).offsetMs));
}
