// Describes the patterns of `Intl.DateTimeFormat` in a locale, by formatting known dates with each combination of options.
//
// A pattern is a list of tokens: literals, and fields with their forms and resolved options. A form is a number of digits, the
// key of a list of names, or the style of a zone. A date with a time is the date's pattern in `joined`, with the time's pattern
// in place of the field `time`. A table is a text with a word for each combination, and in it a character for each token.

import { digitsOf } from "./numbers.mjs";
import { zoneNamesOf } from "./zones.mjs";

const [DIGITS, WORDS] = [
  ["numeric", "2-digit"],
  ["short", "long", "narrow"],
];
const STYLES = [null, "full", "long", "medium", "short"];

/** The values of each option. In a table, the first option changes fastest. @type {Record<string, (string | null)[]>} */
export const FIELDS = {
  weekday: [null, ...WORDS],
  era: [null, ...WORDS],
  year: [null, ...DIGITS],
  month: [null, ...DIGITS, ...WORDS],
  day: [null, ...DIGITS],
  hour: [null, ...DIGITS],
  minute: [null, ...DIGITS],
  second: [null, ...DIGITS],
  fractionalSecondDigits: [null, "3"],
  timeZoneName: [null, "short", "long", "shortOffset", "longOffset"],
  hourCycle: ["h11", "h12", "h23", "h24"],
  dateStyle: STYLES,
  timeStyle: STYLES,
};

const DATE = ["weekday", "era", "year", "month", "day"];
const TIME = ["hour", "minute", "second", "fractionalSecondDigits", "timeZoneName", "hourCycle"];

/** The character of the first token: the first that JSON does not escape, after the space. */
const FIRST_TOKEN = 35;

/** Each of its numbers has one digit, so that padding shows. */
const PROBE = Date.UTC(2009, 0, 2, 3, 4, 5, 678);
/** A day of 2008 in the first week of 2009. */
const WEEK_YEAR_PROBE = Date.UTC(2008, 11, 30);
const times = (/** @type {number} */ length, /** @type {(at: number) => number} */ time) =>
  Array.from({ length }, (_, at) => time(at));

/** A time for each name of a field. @type {Record<string, number[]>} */
const NAMED = {
  era: [Date.UTC(-500, 0), PROBE],
  month: times(12, (month) => Date.UTC(2009, month, 2)),
  weekday: times(7, (day) => Date.UTC(2009, 0, 4 + day)),
  dayPeriod: times(24, (hour) => Date.UTC(2009, 0, 2, hour, 4)),
};

/** @typedef {Record<string, any>} Options */
/** @typedef {(string | [type: string, form?: unknown, resolved?: Options])[]} Pattern */

/** @param {string[]} fields @returns {Options[]} */
function combinations([field, ...others]) {
  if (!field) return [{}];
  return combinations(others).flatMap((options) =>
    FIELDS[field].map((value) => (value ? { [field]: value, ...options } : options)),
  );
}

/** Returns a function that gives equal values one position in a list. @template T @param {T[]} list */
function interning(list) {
  /** @type {Map<string, number>} */
  const places = new Map();
  return (/** @type {T} */ value) => {
    const text = JSON.stringify(value);
    if (!places.has(text)) places.set(text, list.push(value) - 1);
    return Number(places.get(text));
  };
}

/** Returns a pattern with the field `time` in place of a time's, if it has that. @param {Pattern} both @param {Pattern} time */
function withoutTime(both, time) {
  const flat = (/** @type {Pattern} */ tokens) =>
    tokens.map((token) => (typeof token === "string" ? token : `\0${JSON.stringify(token)}\0`)).join("");
  const halves = flat(both).split(flat(time));
  if (halves.length !== 2) return undefined;
  return halves
    .join('\0["time"]\0')
    .split("\0")
    .map((token, at) => (at % 2 ? JSON.parse(token) : token))
    .filter(Boolean);
}

/**
 * Returns nothing for a locale whose calendar does not have the Gregorian months.
 * @param {string} locale @param {import("./zones.mjs").Sample[]} samples
 */
export function datesOf(locale, samples) {
  const formatOf = (/** @type {Options} */ options) => new Intl.DateTimeFormat(locale, { ...options, timeZone: "UTC" });
  const { calendar } = formatOf({}).resolvedOptions();
  if (calendar !== "gregory" && calendar !== "buddhist") return null;
  /** @type {[string[][], Pattern]} */
  const [names, tokens] = [[], []];
  const [placeOfNames, placeOfToken] = [interning(names), interning(tokens)];
  const zoneNames = zoneNamesOf(locale, samples);
  /** @type {Map<string, string>} */
  const dayPeriods = new Map();

  /** @param {Options} options @returns {Pattern} */
  function patternOf(options) {
    const format = formatOf(options);
    // A few patterns show the year of the week by mistake, and `formatToParts` then crashes Node.js.
    if (options.year && format.format(WEEK_YEAR_PROBE).includes("09")) return [];

    const namesOf = (/** @type {string} */ field) =>
      String(placeOfNames(NAMED[field].map((ms) => format.formatToParts(ms).find(({ type }) => type === field)?.value ?? "")));
    /** @type {(type: string, value: string) => unknown} */
    const formOf = (type, value) => {
      // A few patterns have the long name, whatever is asked for.
      if (type === "timeZoneName") return value === zoneNames.long["0 0"] ? "long" : (options.timeZoneName ?? "short");
      if (/^\p{Nd}+$/u.test(value)) return [...value].length === 2 ? 2 : 1;
      if (type !== "dayPeriod") return namesOf(type);
      // Most patterns have the same 24, and asking for them takes longer than all the rest.
      if (!dayPeriods.has(value)) dayPeriods.set(value, namesOf(type));
      return dayPeriods.get(value);
    };
    const all = Object.entries(format.resolvedOptions());
    const resolvedOf = (/** @type {string} */ type) =>
      Object.fromEntries(all.filter(([option]) => option === type || (type === "hour" && option.startsWith(type))));
    return format
      .formatToParts(PROBE)
      .map(({ type, value }) => (type === "literal" ? value : [type, formOf(type, value), resolvedOf(type)]));
  }

  const wordOf = (/** @type {Pattern} */ pattern = []) =>
    String.fromCharCode(...pattern.map((token) => FIRST_TOKEN + placeOfToken(token)));
  /**
   * @type {(fields: string[], isWanted: (options: Options) => unknown, describe?: (options: Options) => Pattern | undefined) => string}
   */
  const table = (fields, isWanted, describe = patternOf) =>
    combinations(fields)
      .map((options) => (isWanted(options) ? wordOf(describe(options)) : ""))
      .join(" ");
  const isDate = (/** @type {Options} */ { weekday, era, year, month, day }) =>
    era ? year && month && day : weekday || year || month || day;
  const isTime = (/** @type {Options} */ { hour, minute, second, fractionalSecondDigits, timeZoneName }) =>
    (hour ? minute || !second : (minute || second) && !timeZoneName) && (second || !fractionalSecondDigits);
  const time = { hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" };
  const timePattern = patternOf(time);
  const cycleOf = (/** @type {boolean | undefined} */ hour12) =>
    formatOf({ hour: "numeric", hour12 }).resolvedOptions().hourCycle;
  return {
    calendar,
    ...digitsOf(locale),
    cycles: { default: cycleOf(undefined), true: cycleOf(true), false: cycleOf(false) },
    styles: table(["dateStyle", "timeStyle", "hourCycle"], (options) => options.dateStyle || options.timeStyle),
    dates: table(DATE, isDate),
    times: table(TIME, isTime),
    joined: table(DATE, isDate, (options) => withoutTime(patternOf({ ...options, ...time }), timePattern)),
    weekdays: table(
      ["weekday", "hour", "minute", "second", "hourCycle"],
      (options) => options.weekday && options.hour && isTime(options),
    ),
    zonedDates: table(["year", "month", "day", "timeZoneName"], (options) => Object.keys(options).length === 4),
    tokens,
    firstToken: FIRST_TOKEN,
    names,
    zoneNames,
  };
}
