// Describes the names of time zones. Zones that have the same offsets and English names form a group.

/** The years whose January and July are looked at. The last has today's rules. */
const [YEAR_MIN, YEAR_MAX] = [1970, 2030];

/** Names that are in use, and that `Intl` knows by another one. */
const RENAMED = [
  "Etc/UTC Etc/GMT GMT Asia/Kolkata Asia/Kathmandu Asia/Yangon Asia/Ho_Chi_Minh Europe/Kyiv America/Nuuk Atlantic/Faroe",
  "America/Argentina/Buenos_Aires America/Indiana/Indianapolis US/Eastern US/Central US/Mountain US/Pacific",
].flatMap((line) => line.split(" "));

/** @type {Record<string, string>} */
export const ALIASES = Object.fromEntries(
  RENAMED.map((timeZone) => [timeZone, new Intl.DateTimeFormat("en", { timeZone }).resolvedOptions().timeZone]),
);

/** @param {string} locale @param {string} timeZone @param {any} timeZoneName @returns {(ms: number) => string} */
function namer(locale, timeZone, timeZoneName) {
  const format = new Intl.DateTimeFormat(locale, { timeZone, timeZoneName, hour: "numeric" });
  return (ms) => format.formatToParts(ms).find(({ type }) => type === "timeZoneName")?.value ?? "";
}

/** @param {string} offset Such as `GMT-03:30`. */
function minutesOf(offset) {
  const [, sign, hours = 0, minutes = 0] = /([+-])(\d+):(\d+)/.exec(offset) ?? [];
  return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes));
}

/** @typedef {{ zone: string, ms: number, group: number, minutes: number }} Sample A time at which a group has an offset. */

/** Returns each zone's group with the year since which it has had the group's names, and a sample for each name. */
export function groupZones() {
  /** @type {Record<string, [number, number]>} */
  const zones = {};
  /** @type {Sample[]} */
  const samples = [];
  /** @type {Map<string, number>} */
  const groups = new Map();
  const seasons = (/** @type {number} */ year) => [Date.UTC(year, 0, 15), Date.UTC(year, 6, 15)];
  for (const zone of ["UTC", ...Intl.supportedValuesOf("timeZone")]) {
    const [offset, long] = ["longOffset", "long"].map((style) => namer("en-US", zone, style));
    const describe = (/** @type {number} */ ms) => `${offset(ms)} ${long(ms)}`;
    const today = seasons(YEAR_MAX).map(describe);
    // Some locales have names of their own for these.
    const signature = [...today, /^(Europe\/(London|Dublin)|Pacific\/Honolulu)$/.test(zone) && zone].join();
    if (!groups.has(signature)) {
      samples.push(...seasons(YEAR_MAX).map((ms) => ({ zone, ms, group: groups.size, minutes: minutesOf(offset(ms)) })));
      groups.set(signature, groups.size);
    }
    let year = YEAR_MAX;
    while (year >= YEAR_MIN && seasons(year).every((ms) => today.includes(describe(ms)))) year--;
    // The change may have come after July, or in the first days of the next year.
    zones[zone] = [groups.get(signature) ?? 0, year < YEAR_MIN ? YEAR_MIN : year + 2];
  }
  zones.UTC[1] = Number.MIN_SAFE_INTEGER;
  return { zones, samples };
}

/**
 * Returns a locale's names by style: those of offsets by minutes, the others by group and minutes.
 * @param {string} locale @param {Sample[]} samples
 */
export function zoneNamesOf(locale, samples) {
  const ofStyle = (/** @type {string} */ style) => {
    /** @type {Record<string, string>} */
    const names = {};
    for (const { zone, ms, group, minutes } of samples) {
      names[style.endsWith("Offset") ? minutes : `${group} ${minutes}`] ??= namer(locale, zone, style)(ms);
    }
    return [style, names];
  };
  return Object.fromEntries(["short", "long", "shortOffset", "longOffset"].map(ofStyle));
}
