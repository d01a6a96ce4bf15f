// `Intl.DateTimeFormat` and the `toLocale…String` of dates. They fill in patterns that Node.js has described.

import { CYCLE_MS } from "./local-time.js";
import { localeOf, refuseOptions, supportedLocalesOf, withDigits } from "./locales.js";
import { localZoneName, zoneId, zoneName } from "./zone-names.js";
import { zoneOf } from "./zones.js";

const DATE = ["weekday", "era", "year", "month", "day"];
const TIME = ["hour", "minute", "second"];
/** By how many years the Buddhist calendar is ahead. */
const BUDDHIST_YEARS = 543;
/** Before this year, Node.js gives the Buddhist calendar the Julian months. */
const BUDDHIST_YEAR_MIN = 1583;

/** @typedef {Record<string, any>} Options */
/** @typedef {(string | [type: string, form: any, resolved: Options])[]} Pattern */

/**
 * Returns the position of some options in a table of patterns.
 * @param {any} catalog @param {string[]} fields @param {Options} options
 */
function placeOf(catalog, fields, options) {
  return fields.reduceRight((place, field) => {
    const values = catalog.fields[field];
    const at = values.indexOf(options[field] === undefined ? null : String(options[field]));
    if (at < 0) throw new RangeError(`Intl.DateTimeFormat does not support ${field}: ${JSON.stringify(options[field])} here`);
    return place * values.length + at;
  }, 0);
}

/** @param {any} catalog @param {any} dates Of a locale. @param {Options} options @returns {Pattern} */
function patternOf(catalog, dates, options) {
  /** @type {(table: string, fields: string[]) => Pattern} */
  const find = (table, fields) => {
    if (typeof dates[table] === "string") dates[table] = dates[table].split(" ");
    return Array.from(
      dates[table][placeOf(catalog, fields, options)],
      (/** @type {string} */ token) => dates.tokens[token.charCodeAt(0) - dates.firstToken],
    );
  };
  const timeFields = [...TIME, "fractionalSecondDigits", "timeZoneName", "hourCycle"];
  const asked = [...DATE, ...timeFields].filter((field) => options[field] !== undefined);
  const isWithin = (/** @type {string[]} */ fields) => asked.every((field) => field === "hourCycle" || fields.includes(field));
  /** @type {[table: string, fields: string[]][]} */
  const tables = [
    ["styles", ["dateStyle", "timeStyle", "hourCycle"]],
    ["dates", DATE],
    ["times", timeFields],
    ["weekdays", ["weekday", ...TIME, "hourCycle"]],
    ["zonedDates", ["year", "month", "day", "timeZoneName"]],
  ];
  const whole = tables.find(([, fields]) => isWithin(fields));
  // With only a weekday, a locale has patterns of its own.
  const time = whole || isWithin(["weekday", ...timeFields]) ? [] : find("times", timeFields);
  const found = whole
    ? find(...whole)
    : time.length > 0 && find("joined", DATE).flatMap((token) => (token[0] === "time" ? time : [token]));
  if (found && found.length > 0) return found;
  throw new RangeError(`Intl.DateTimeFormat does not support ${asked.join(", ")} together here: format the fields in two parts`);
}

/** Adds the fields that are shown if none is asked for. @param {Options} given @param {string} needs @param {string} adds */
function completed(given, needs, adds) {
  const options = { ...given };
  const has = (/** @type {string[]} */ fields) => fields.some((field) => options[field] !== undefined);
  if (has(["dateStyle", "timeStyle"])) {
    const others = [
      ...DATE,
      ...TIME,
      "fractionalSecondDigits",
      "timeZoneName",
      { date: "timeStyle", time: "dateStyle" }[needs] ?? "",
    ];
    if (has(others)) throw new TypeError(`Invalid option : ${others.find((field) => has([field]))}`);
    return options;
  }
  const hasDate = needs !== "time" && has(["weekday", "year", "month", "day"]);
  if (hasDate || (needs !== "date" && has([...TIME, "fractionalSecondDigits"]))) return options;
  for (const field of [...(adds === "time" ? [] : DATE.slice(2)), ...(adds === "date" ? [] : TIME)]) options[field] = "numeric";
  return options;
}

/** @type {Record<string, (hour: number) => number>} */
const HOURS = { h11: (hour) => hour % 12, h12: (hour) => hour % 12 || 12, h23: (hour) => hour, h24: (hour) => hour || 24 };

export class DateTimeFormat {
  #locale;
  #dates;
  #catalog;
  #zone;
  #pattern;
  #options;

  /** @param {unknown} [locales] @param {Options} [given] @param {string[]} defaults Only for the methods of dates. */
  constructor(locales, given = {}, ...defaults) {
    [this.#locale, this.#dates, this.#catalog] = localeOf(locales, "dates");
    const { cycles, calendar = "gregory", numberingSystem = "latn" } = this.#dates;
    refuseOptions("Intl.DateTimeFormat", given, { calendar, numberingSystem, dayPeriod: undefined });
    const options = completed(given, defaults[0] ?? "any", defaults[1] ?? "date");
    options.hourCycle =
      options.hour12 === undefined ? (options.hourCycle ?? cycles.default) : cycles[`${Boolean(options.hour12)}`];
    this.#zone = zoneOf(options.timeZone);
    this.#options = options;
    if (![undefined, 1, 2, 3].includes(options.fractionalSecondDigits))
      throw new RangeError("fractionalSecondDigits value is out of range.");
    const fractionalSecondDigits = options.fractionalSecondDigits && 3;
    this.#pattern = patternOf(this.#catalog, this.#dates, { ...options, fractionalSecondDigits });
  }

  /** @param {Date | number} time */
  formatToParts(time = Date.now()) {
    const ms = new Date(Number(time)).getTime();
    if (Number.isNaN(ms)) throw new RangeError("Invalid time value");
    const period = this.#zone.periodAt(ms);
    // The local time may be outside the range of dates.
    const shift = Math.abs(ms) > 8e15 ? Math.sign(ms) : 0;
    const local = new Date(ms - shift * CYCLE_MS + period.offsetMs);
    const year = local.getUTCFullYear() + 400 * shift;
    const { calendar, digits } = this.#dates;
    if (calendar === "buddhist" && year < BUDDHIST_YEAR_MIN) {
      throw new RangeError(`the component has no Buddhist calendar before ${BUDDHIST_YEAR_MIN}: use another locale`);
    }

    /** @type {Record<string, number>} */
    const fields = {
      era: Number(year > 0),
      year: (year > 0 ? year : 1 - year) + (calendar === "buddhist" ? BUDDHIST_YEARS : 0),
      month: local.getUTCMonth() + 1,
      day: local.getUTCDate(),
      weekday: local.getUTCDay(),
      dayPeriod: local.getUTCHours(),
      minute: local.getUTCMinutes(),
      second: local.getUTCSeconds(),
    };
    /** @type {(type: string, form: any, resolved: Options) => string} */
    const valueOf = (type, form, { hourCycle }) => {
      if (type === "hour") return String(HOURS[hourCycle](local.getUTCHours())).padStart(form, "0");
      if (type === "timeZoneName") return zoneName(this.#dates.zoneNames, this.#catalog, form, period, year);
      if (type === "fractionalSecond")
        return String(local.getUTCMilliseconds()).padStart(3, "0").slice(0, this.#options.fractionalSecondDigits);
      if (typeof form === "string") return this.#dates.names[form][fields[type] - Number(type === "month")];
      return String(type === "year" && form === 2 ? fields.year % 100 : fields[type]).padStart(form, "0");
    };
    /** @type {{ type: string, value: string }[]} */
    const parts = [];
    for (const token of this.#pattern) {
      const last = parts.at(-1);
      if (typeof token !== "string") parts.push({ type: token[0], value: withDigits(valueOf(...token), digits) });
      else if (last?.type === "literal") last.value += token;
      else parts.push({ type: "literal", value: token });
    }
    return parts;
  }

  /** Bound to its format, as in the standard. */
  get format() {
    return (/** @type {Date | number | undefined} */ time) => {
      const text = this.formatToParts(time)
        .map(({ value }) => value)
        .join("");
      return this.#catalog.widensSpaces ? text.replaceAll("\u202f", " ") : text;
    };
  }

  formatRange() {
    throw new TypeError("Intl.DateTimeFormat has no formatRange() here: format both dates");
  }

  resolvedOptions() {
    const { fractionalSecondDigits, dateStyle, timeStyle } = this.#options;
    const all = Object.assign(
      { fractionalSecondDigits, dateStyle, timeStyle },
      ...this.#pattern.map((token) => (typeof token === "string" ? {} : token[2])),
    );
    const order = ["hourCycle", "hour12", ...DATE, ...TIME, "fractionalSecondDigits", "timeZoneName", "dateStyle", "timeStyle"];
    const fields = order.map((name) => [name, all[name]]).filter(([, value]) => value !== undefined);
    const { calendar = "gregory", numberingSystem = "latn" } = this.#dates;
    const timeZone = zoneId(this.#catalog, this.#zone.name);
    return { locale: this.#locale, calendar, numberingSystem, timeZone, ...Object.fromEntries(fields) };
  }

  static supportedLocalesOf = supportedLocalesOf;
}

/** @param {string} needs @param {string} adds */
const localized = (needs, adds) =>
  /** @this {Date} @param {unknown} [locales] @param {Options} [options] */
  function (locales, options) {
    return Number.isNaN(this.getTime()) ? "Invalid Date" : new DateTimeFormat(locales, options, needs, adds).format(this);
  };

/** @param {() => string} original Of the engine, which lacks the zone's name. */
const withZone = (original) =>
  /** @this {Date} */
  function () {
    return Number.isNaN(this.getTime()) ? "Invalid Date" : `${original.call(this)} (${localZoneName(this.getTime())})`;
  };

export const dateMethods = {
  toString: withZone(Date.prototype.toString),
  toTimeString: withZone(Date.prototype.toTimeString),
  toLocaleString: localized("any", "all"),
  toLocaleDateString: localized("date", "date"),
  toLocaleTimeString: localized("time", "time"),
};
