// Reads dates from texts. The language defines only one format, and leaves all others to the engine. These rules give what
// Node.js gives.

import engine from "millrace:engine";

import { CYCLE_MS, fromLocal, hasLocalZone } from "./local-time.js";

const { parseIsoTime } = engine;
const EngineDate = Date;

const ISO_DAY = /^(\d{4}|(?!-0{6})[+-]\d{6})(?!\d)(?:-(?:(0[1-9]|1[0-2])(?!\d)(?:-(0[1-9]|[12]\d|3[01])(?!\d)|-)?)?)?/;
const ISO_TIME = /^T([01]\d|2[0-4]):([0-5]\d)(?::([0-5]\d)(?:\.(\d+))?)?(Z|([+-])([01]\d|2[0-3]):?([0-5]\d))?$/i;

const MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
/** Their hours ahead of UTC. */
const ZONES = new Map(
  Object.entries({ z: 0, ut: 0, utc: 0, gmt: 0, edt: -4, est: -5, cdt: -5, cst: -6, mdt: -6, mst: -7, pdt: -7, pst: -8 }),
);

const isNumber = (word = "") => word >= "0" && word < ":";
const isSign = (word = "") => word === "+" || word === "-";

/** Only nine digits count. @param {string} digits */
const numberOf = (digits) => Number(digits.length > 9 ? digits.replace(/^0+/, "").slice(0, 9) : digits);
const fractionMs = (digits = "000") => Math.floor((numberOf(digits) * 1_000) / 10 ** Math.min(digits.length, 9));

/** Splits a text into numbers, words and other characters. A remark in parentheses becomes "(". @param {string} text */
function wordsOf(text) {
  const words = [];
  let depth = 0;
  for (const word of text.match(/\d+|[^\0-@\s]+|[^]/g) ?? []) {
    if (depth === 0) words.push(word.replace(/[A-Z]+/g, (letters) => letters.toLowerCase()));
    if (word === "(") depth++;
    else if (word === ")" && depth > 0) depth--;
  }
  return words;
}

/** @param {number[]} date @param {number[]} time @param {number | undefined} offsetMinutes Nothing for a local time. */
function timeOf([year, month, day], [hour = 0, minute = 0, second = 0, ms = 0], offsetMinutes) {
  const isTime = hour < 24 ? minute < 60 && second < 60 && ms < 1_000 : hour === 24 && minute + second + ms === 0;
  if (!isTime || month < 1 || month > 12 || day < 1 || day > 31) return NaN;
  // The calendar repeats after 400 years. `Date.UTC` moves the years below 100, and fails just beyond its range.
  const cycles = Math.floor(year / 400) - 5;
  const local = EngineDate.UTC(year - cycles * 400, month - 1, day, hour, minute, second, ms) + cycles * CYCLE_MS;
  return new EngineDate(offsetMinutes === undefined ? fromLocal(local) : local - offsetMinutes * 60_000).getTime();
}

/** Collects the parts of a date in any order. Each `take…` returns whether the text can still be a date. */
class Parts {
  /** @type {number[]} */
  time = [];
  month = 0;
  /** @type {number | undefined} */
  halfDay;
  /** @type {{ sign: number, hours: number, minutes?: number } | undefined} */
  zone;

  /** @param {string[]} words @param {number[]} date The numbers that were read before them. */
  constructor(words, date) {
    this.words = words.reverse();
    this.date = date;
    this.hasNumber = date.length > 0;
  }

  get next() {
    return this.words.at(-1);
  }

  /** @param {string} word */
  skip(word) {
    return this.next === word && this.words.pop() !== undefined;
  }

  takeAll() {
    for (let word; (word = this.words.pop()) !== undefined;) {
      const isWord = word >= "A" && word.trim() !== "";
      if (!(isNumber(word) ? this.takeNumber(numberOf(word)) : isWord ? this.takeWord(word) : this.takeOther(word))) return false;
    }
    return true;
  }

  /** @param {number} number */
  takeNumber(number) {
    const { time, zone } = this;
    this.hasNumber = true;
    if (this.skip(":")) {
      if (this.skip(":")) return time.push(number, 0) === 2;
      this.skip(".");
      return time.push(number) <= 4;
    }
    const endsTime = number < ([0, 60, 60, 1_000][time.length] ?? 0);
    if (this.skip(".") && endsTime) {
      if (!isNumber(this.next)) return false;
      this.time = [...time, number, fractionMs(this.words.pop()), 0].slice(0, 4);
    } else if (zone && zone.minutes === undefined && number < 60) {
      zone.minutes = number;
    } else if (endsTime) {
      this.time = [...time, number, 0, 0].slice(0, 4);
      return /^[\sz+-]?$/.test(this.next ?? "");
    } else {
      this.skip("-");
      return this.date.push(number) <= 3;
    }
    return true;
  }

  /** @param {string} word */
  takeWord(word) {
    const [month, hours] = [MONTHS.indexOf(word.slice(0, 3)) + 1, ZONES.get(word)];
    if ((word === "am" || word === "pm") && this.time.length > 0) {
      this.halfDay = word === "am" ? 0 : 12;
    } else if (month > 0) {
      this.month = month;
      this.skip("-");
    } else if (hours !== undefined && this.hasNumber) {
      this.zone = { sign: -1, hours: -hours, minutes: 0 };
    } else {
      // Other words, such as the day of the week, may come first.
      return !this.hasNumber && !isNumber(this.next);
    }
    return true;
  }

  /** @param {string} word */
  takeOther(word) {
    const mayBeOffset = this.time.length > 0 || (this.zone?.hours === 0 && this.zone.minutes === 0);
    if (!isSign(word) || !mayBeOffset) return !this.hasNumber || !(isSign(word) || word === ")");
    const digits = (isNumber(this.next) && this.words.pop()) || "";
    const [sign, number] = [word === "-" ? -1 : 1, numberOf(digits)];
    this.hasNumber = true;
    if (this.next === ":") this.zone = { sign, hours: number };
    else if (digits.length <= 2) this.zone = { sign, hours: number, minutes: 0 };
    else this.zone = { sign, hours: Math.floor(number / 100), minutes: number % 100 };
    return this.next === ":" || (digits.length >= 1 && digits.length <= 4);
  }

  toTime() {
    const { date, time, month, halfDay, zone } = this;
    if (date.length === 0 || (halfDay !== undefined && time[0] > 12)) return NaN;
    const [first, second = 1, third = 1] = date;
    const isYearFirst = first < 1 || first > 31;
    const named = isYearFirst ? [first, month, second] : [second, month, first];
    const [year, ...rest] = month ? named : isYearFirst ? [first, second, third] : [third, first, second];
    const century = year < 0 || year >= 100 ? 0 : year < 50 ? 2_000 : 1_900;
    if (halfDay !== undefined) time[0] = (time[0] % 12) + halfDay;
    return timeOf([year + century, ...rest], time, zone && zone.sign * (zone.hours * 60 + (zone.minutes ?? 0)));
  }
}

/** Returns whether a text that `parseIsoTime` accepts has a time, but no offset. @param {string} text */
const isLocalTime = (text) => text.length > 10 && text.at(-1) !== "Z" && !isSign(text.at(-6));

/** @param {any} given */
function parse(given) {
  const ms = parseIsoTime(given);
  if (ms === undefined) return parseAnyFormat(`${given}`);
  return hasLocalZone && isLocalTime(given) ? fromLocal(ms) : ms;
}

/** @param {string} whole */
function parseAnyFormat(whole) {
  const [text] = whole.split("\0", 1);
  const [start = "", ...fields] = ISO_DAY.exec(text) ?? [];
  const [date, rest] = [fields.filter(Boolean).map(Number), text.slice(start.length)];
  if (start && !start.endsWith("-") && /^(?:$|T(?![^\0-@\s]))/i.test(rest)) {
    const [found, hour = 0, minute = 0, second = 0, fraction, zone, sign, hours = 0, minutes = 0] = ISO_TIME.exec(rest) ?? [];
    if (rest && (!found || (hour === "24" && numberOf(fraction ?? "") > 0))) return NaN;

    // A day without a time is in UTC.
    const offset = rest && !zone ? undefined : (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes));
    return timeOf([...date, 1, 1], [Number(hour), Number(minute), Number(second), fractionMs(fraction)], offset);
  }
  const parts = new Parts(wordsOf(start ? rest : text.replace(/^-0{6}(?!\d)/, "- ")), date);
  return parts.takeAll() ? parts.toTime() : NaN;
}

/** Reduces the arguments of the constructor to one, since the engine would take them for UTC. @param {any[]} given */
function localArgument(given) {
  if (given.length > 1) return fromLocal(Reflect.apply(EngineDate.UTC, undefined, given));

  const [value] = given;
  const primitive = typeof value === "object" ? value?.valueOf() : undefined;
  return typeof primitive === "object" || typeof primitive === "string" ? `${value}` : value;
}

/** @param {unknown[]} given */
function ParsingDate(...given) {
  if (!new.target) return new EngineDate().toString();
  if (hasLocalZone && given.length > 0) given = [localArgument(given)];
  if (given.length === 1 && typeof given[0] === "string") given[0] = parse(given[0]);
  if (given.length === 1 && new.target === ParsingDate) return new EngineDate(/** @type {number} */ (given[0]));
  return Reflect.construct(EngineDate, given, new.target);
}
Object.defineProperties(ParsingDate, Object.getOwnPropertyDescriptors(EngineDate));
Object.defineProperty(ParsingDate, "parse", { value: parse });

export { ParsingDate as Date };
