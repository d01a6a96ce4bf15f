// The names of time zones in a locale, which `build/zones.mjs` has described.

import { hasLocalZone, offsetText } from "./local-time.js";
import { localeOf } from "./locales.js";
import { zoneOf } from "./zones.js";

/** A time in each season, in the year whose names are described. */
const SEASONS = [Date.UTC(2030, 0, 15), Date.UTC(2030, 6, 15)];

/** Returns the name by which `Intl` knows a zone. @param {any} catalog @param {string | null} name */
export const zoneId = (catalog, name) => (name === null ? undefined : (catalog.aliases[name] ?? name));

/**
 * Returns the name of a zone at a time.
 * @param {Record<string, Record<string, string>>} names Of a locale, by style.
 * @param {any} catalog That the locale belongs to.
 * @param {string} style
 * @param {import("./zones.js").Period} period
 * @param {number} year
 */
export function zoneName(names, catalog, style, { name, offsetMs }, year) {
  const id = zoneId(catalog, name) ?? "in TZ";
  const [group, since] = catalog.zones[id] ?? [];
  const minutes = offsetMs / 60_000;
  const found = style.endsWith("Offset") ? names[style][minutes] : year >= since && names[style][`${group} ${minutes}`];
  if (found) return found;

  const advice = style.endsWith("Offset") ? "leave out timeZoneName" : 'use timeZoneName: "shortOffset"';
  throw new RangeError(`the component has no name for the time zone ${id} in ${year}: ${advice}`);
}

/** Returns the remark that ends a date's text: as in Node.js, the name that the season has today. @param {number} ms */
export function localZoneName(ms) {
  if (!hasLocalZone) return "Coordinated Universal Time";

  const zone = zoneOf();
  const period = zone.periodAt(ms);
  const today = SEASONS.map((season) => zone.periodAt(season)).find(({ isSummer }) => isSummer === period.isSummer) ?? period;

  const [, dates, catalog] = localeOf("en-US", "dates");
  const [group] = catalog.zones[zoneId(catalog, zone.name)] ?? [];
  const name = dates.zoneNames.long[`${group} ${today.offsetMs / 60_000}`];
  return name ?? `GMT${offsetText(period.offsetMs).replace(/\d\d$/, ":$&")}`;
}
