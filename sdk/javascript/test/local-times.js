// Uses of dates in a local time zone, which must give the same in Node.js.

import { dateText } from "./date-texts.js";

const HOUR_MS = 3_600_000;

/** Zones, each with times at which its clocks were changed. */
const CHANGES = {
  "America/New_York": ["2024-03-10T07:00Z", "2024-11-03T06:00Z"],
  "Europe/Berlin": ["2021-03-28T01:00Z", "2037-10-25T01:00Z"],
  ":Europe/London": ["2024-03-31T01:00Z", "2024-10-27T01:00Z"],
  "Australia/Lord_Howe": ["2024-04-06T15:00Z", "2024-10-05T15:30Z"],
  "America/St_Johns": ["2024-03-10T05:30Z", "2024-11-03T04:30Z"],
  "America/Santiago": ["2024-04-07T03:00Z", "2024-09-08T04:00Z"],
  "Asia/Kolkata": ["2023-12-31T18:30Z"],
  "Asia/Singapore": ["2024-02-29T16:00Z"],
};

const FIELDS = ["FullYear", "Month", "Date", "Hours", "Minutes", "Seconds", "Milliseconds"];

/** Calls `use` in a random zone, with a date near one of its changes. */
const inZone = (use) => (random) => {
  const zone = random.pick(Object.keys(CHANGES));
  const distanceMs = random.pick([0, -1, (random.below(13) - 6) * (HOUR_MS / 2), random.below(400 * 24) * HOUR_MS + 1_234]);
  const date = new Date(Date.parse(random.pick(CHANGES[zone])) + distanceMs);

  process.env.TZ = zone;
  try {
    return [zone, date.toISOString(), use(date, random)];
  } finally {
    process.env.TZ = "UTC";
  }
};

export const LOCAL_TIME_USES = {
  localFields: inZone((date) => [...FIELDS, "Day", "Year", "TimezoneOffset"].map((field) => date[`get${field}`]())),

  localTexts: inZone((date) => [
    `${date}`,
    date.toDateString(),
    date.toTimeString(),
    date.toLocaleString(),
    date.toLocaleTimeString("de", { timeZoneName: "short" }),
    date.toLocaleTimeString("de", { timeZone: "UTC" }),
    new Intl.DateTimeFormat().resolvedOptions().timeZone,
  ]),

  localSetters: inZone((date, { below, pick, some }) => {
    const field = pick(FIELDS);
    const value = date[`get${field}`]() + pick([0, 1, -1, 30, NaN]);
    const result = date[`set${field}`](value, ...some(1, () => below(3)));
    return [field, value, result, date.getTime(), new Date(NaN).setFullYear(2024)];
  }),

  localConstruction: inZone((date, { below, pick }) => {
    const [year, month, day, hour] = FIELDS.map((field) => date[`get${field}`]());
    const fields = [year, month, day, hour + below(3) - 1, pick([0, 15, 30])];
    const text = new Date(Date.UTC(...fields)).toISOString();
    const texts = [text, text.slice(0, 10), text.slice(0, 16), text.slice(0, 23), text.slice(0, 19).replace("T", " ")];
    const others = [new Date(date), new Date([texts[2]]), new Date(null), new Date(`${date}`), new Date(1850, 0)];
    return [new Date(...fields), new Date(year, month), ...texts.map((given) => new Date(given)), ...others];
  }),

  localParsing: inZone((_, random) => {
    const given = dateText(random);
    const ms = Date.parse(given);
    // The databases of zones differ in early years, and ours ends with the year 9999.
    return [given, ms < 0 ? "early" : ms > Date.UTC(9999, 0) ? "late" : ms];
  }),
};
