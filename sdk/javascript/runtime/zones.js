// Time zones, from the database of the services. The local zone is UTC.

import { shared } from "./locales.js";
import { ask } from "./services.js";

/** @typedef {{ name: string, offsetMs: number, from: number, until: number }} Period In which a zone's offset is constant. */

/** The last period of each zone, by its name in lower case. The database limits their number. @type {Map<string, Period>} */
const periods = new Map();

/** @param {string} zone @param {number} ms @returns {Period} */
export function periodOf(zone, ms) {
  const last = periods.get(zone.toLowerCase());
  if (last && ms >= last.from && ms < last.until) return last;
  const found = ask("zone", [zone, ms]);
  if (!found) throw new RangeError(`Invalid time zone specified: ${zone}`);
  const [name, offset, , , from, until] = found;
  const period = {
    name: shared().aliases[name] ?? name,
    offsetMs: offset * 1_000,
    from: from ?? -Infinity,
    until: until ?? Infinity,
  };
  periods.set(zone.toLowerCase(), period);
  return period;
}

/** Returns the name by which `Intl` knows a zone, or throws. @param {string} zone */
export const idOf = (zone) => (periods.get(zone.toLowerCase()) ?? periodOf(zone, 0)).name;

/**
 * Returns the name of a zone at a time.
 * @param {Record<string, Record<string, string>>} names Of a locale, by style.
 * @param {string} style
 * @param {Period} period
 * @param {number} year
 */
export function zoneName(names, style, { name, offsetMs }, year) {
  const [group, since] = shared().zones[name] ?? [];
  const minutes = offsetMs / 60_000;
  const found = style.endsWith("Offset") ? names[style][minutes] : year >= since && names[style][`${group} ${minutes}`];
  if (found) return found;
  const advice = style.endsWith("Offset") ? "leave out timeZoneName" : 'use timeZoneName: "shortOffset"';
  throw new RangeError(`the component has no name for the time zone ${name} in ${year}: ${advice}`);
}
