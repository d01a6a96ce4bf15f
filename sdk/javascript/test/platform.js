// Uses of what the runtime adds to QuickJS. Each takes a generator of random numbers, and must give the same in Node.js.

import { DateTime } from "luxon";
import { v4, v5, v7, validate } from "uuid";
import { z } from "zod";

import { files } from "../index.js";
import { CODEC_USES } from "./codec.js";
import { dateText } from "./date-texts.js";
import { LOCAL_TIME_USES } from "./local-times.js";
import { usePattern } from "./patterns.js";
import { REQUEST_USES, SCENARIOS, overlapOf } from "./requests.js";
import { generator, randomValue, spelled } from "./samples.js";

/** The project has described the first line itself. The others are the runtime's. */
const LOCALES = [
  "en-US en-GB en-CA de fr-FR es-ES it-IT pt-BR nl-NL sv-SE ja-JP zh-CN sk-SK",
  "ar ar-AE ar-SA cs da-DK de-AT de-CH el-GR en-AU en-IN en-NZ en-SG es-AR es-MX fi-FI fr-CA he-IL hi-IN hu-HU id-ID",
  "ko-KR nb-NO nl-BE no pl-PL pt-PT ro-RO ru th-TH tr-TR uk-UA vi-VN zh-TW",
]
  .flatMap((line) => line.split(" "))
  .concat(undefined);
/** Those that have no rules for pairs of letters, for punctuation, or for the order of accents. */
const SORTED_LOCALES = LOCALES.filter((locale) => !/^(cs|da|fr-CA|hu|nb|no|sk|th)/.test(locale));
const ZONES = [
  "UTC",
  "Europe/Berlin",
  "Europe/London",
  "America/New_York",
  "america/st_johns",
  "Asia/Kolkata",
  "Australia/Lord_Howe",
  "Asia/Tokyo",
];
const [DIGITS, WORDS, STYLES] = [
  ["numeric", "2-digit"],
  ["short", "long", "narrow"],
  ["full", "long", "medium", "short"],
];

const text = ({ some, pick }, parts) => some(6, () => pick(parts)).join("");
const time = ({ below }) => 1_200_000_000_000 + below(600_000) * 1_000_003;
/** Gives each option with a chance of one half. */
const optionsOf = ({ below, pick }, choices) =>
  Object.fromEntries(Object.entries(choices).flatMap(([name, values]) => (below(2) ? [[name, pick(values)]] : [])));

function dateOptions(random) {
  const date = optionsOf(random, { weekday: WORDS, year: DIGITS, month: [...DIGITS, ...WORDS], day: DIGITS });
  const clock = Object.fromEntries(
    ["hour", "minute", "second"].slice(0, random.below(4)).map((field) => [field, random.pick(DIGITS)]),
  );
  const isFull = date.year && date.month && date.day && clock.second;
  const more =
    isFull &&
    optionsOf(random, {
      era: WORDS,
      fractionalSecondDigits: [1, 2, 3],
      timeZoneName: ["short", "long", "shortOffset", "longOffset"],
    });
  const fields = random.below(4) ? { ...date, ...clock, ...more } : optionsOf(random, { dateStyle: STYLES, timeStyle: STYLES });
  return { ...fields, ...optionsOf(random, { hour12: [true, false], hourCycle: ["h12", "h23"] }), timeZone: random.pick(ZONES) };
}

const Order = z.object({ id: z.uuid(), shop: z.url(), at: z.coerce.date(), count: z.number().int().positive() });

const depthOf = (levels) => (levels === 0 ? 0 : 1 + depthOf(levels - 1));

export const USES = {
  ...CODEC_USES,
  ...LOCAL_TIME_USES,
  ...REQUEST_USES,
  recursion: ({ pick }) => depthOf(pick([1_000, Infinity])),
  listFormat(random) {
    const options = optionsOf(random, { type: ["conjunction", "disjunction", "unit"], style: ["long", "short", "narrow"] });
    const format = new Intl.ListFormat(random.pick(LOCALES.filter((locale) => locale !== "he-IL")), options);
    const words = ["tea", "Iris", "hielo", "hijo", "otro", "hoja", "8", "11", "110"];
    const items = Array.from({ length: random.below(6) }, () => random.pick(words));
    return [format.format(items), format.formatToParts(items), new Intl.ListFormat("es", options).format(items)];
  },
  dateFormat(random) {
    const [locale, options, at] = [random.pick(LOCALES), dateOptions(random), time(random)];
    const format = new Intl.DateTimeFormat(locale, options);
    const parts = format.formatToParts(at);
    // V8 takes the letters of a pattern's words for fields, and reports a minute for the German "um".
    const hasWords = parts.some(({ type, value }) => type === "literal" && /[a-z]/i.test(value));
    return [options, format.format(at), parts.map(({ type }) => type).join(), hasWords || format.resolvedOptions()];
  },
  dateMethods(random) {
    const method = random.pick(["toLocaleString", "toLocaleDateString", "toLocaleTimeString"]);
    const options = { timeZone: random.pick(ZONES), ...optionsOf(random, { hour12: [false], timeZoneName: ["short"] }) };
    return new Date(time(random))[method](random.pick(LOCALES), options);
  },
  farDates: ({ pick }) =>
    new Date(pick([NaN, -8.64e15, 8.64e15, -6.3e13, -1])).toLocaleString("en-GB", { timeZone: "UTC", era: "short" }),
  dateTexts: (random) => [`${new Date(time(random))}`, new Date(time(random)).toTimeString()],
  dateParsing(random) {
    const given = dateText(random);
    return [
      given,
      Date.parse(given),
      new Date(given),
      new (class extends Date {})(given).getTime(),
      new Date(0).constructor === Date,
    ];
  },
  patterns: usePattern,
  literals: ({ pick }) => {
    const given = pick(["tea7", "no good", "Köln", "ab", "ſ😀"]);
    const patterns = [/^[\p{L}\p{N}]+$/v, /\p{Lu}/iu, /(?:(a)|(b))+/, /(?:)/gv, /a-?b|::/v];
    return [...patterns.map((pattern) => given.match(pattern)?.slice()), given.match("(?:(a)|b)+")?.slice()];
  },
  sorting({ below, pick, some }) {
    const items = some(pick([8, 200]), () => below(1_000));
    const compare = pick([
      (a, b) => (a % 7 > b % 7 ? 1 : -1),
      (a, b) => (a % 7 < b % 7 ? -1 : 1),
      (a, b) => a > b,
      (a, b) => (a % 7) - (b % 7),
    ]);
    const gaps = Object.assign([...items, undefined], { [items.length + 2]: 5 });
    return [gaps.toSorted(compare), gaps.sort(compare), Uint16Array.from(items).toSorted(compare)];
  },
  numbers(random) {
    const choices = {
      style: ["percent", "currency"],
      minimumFractionDigits: [0, 2],
      maximumFractionDigits: [0, 2, 5],
      useGrouping: [true, false],
      currencyDisplay: ["code", "symbol", "narrowSymbol"],
    };
    const number = random.pick([
      0,
      -0,
      NaN,
      -Infinity,
      1.005,
      2.5,
      1e21,
      1e-7,
      10n ** 20n,
      1_234,
      random.below(1e9) / 1_000,
      -random.below(1e5) / 7,
    ]);
    return number.toLocaleString(random.pick(LOCALES), {
      currency: random.pick(["EUR", "usd", "JPY", "CHF", "INR", "PLN", "HUF", "KWD", "ILS", "AUD"]),
      ...optionsOf(random, choices),
    });
  },
  order(random) {
    const [locale, options] = [
      random.pick(SORTED_LOCALES),
      optionsOf(random, { numeric: [true], sensitivity: ["base", "accent", "variant"] }),
    ];
    const words = Array.from({ length: 8 }, () =>
      text(random, [..."aAäÄåâấbeéÉiIıİnñøzsșß -_яЖїіάα", "10", "9", "09", "e\u0301"]).slice(0, 4),
    );
    return words.sort((one, another) => one.localeCompare(another, locale, options));
  },
  url(random) {
    const start = random.pick(["https://Bücher.example:443", "http://u:p@[::1]:80", "mailto:a", "//other", "", "no scheme:"]);
    const url = new URL(
      start + text(random, ["/a b", "/..", "?q=é", "&r=%zz+1", "#top"]),
      random.pick([undefined, "https://example.com/x/y"]),
    );
    url[random.pick(["port", "hash", "username", "search"])] = random.pick(["8080", "", "a=b c"]);
    if (random.below(2)) url.searchParams.append("k", "ü &");
    return [url.href, url.origin, url.host, url.pathname, url.search, [...url.searchParams], JSON.stringify(url)];
  },
  params(random) {
    const params = new URLSearchParams(text(random, ["a=1", "&", "b", "=", "+", "%C3%A9", "%ff", "%", "~!*"]));
    params[random.pick(["set", "append", "delete", "sort"])]("a", "1");
    return [`${params}`, params.size, params.getAll("a"), params.has("b"), `${new URLSearchParams({ x: "\ud83d'", y: 1 })}`];
  },
  decoding(random) {
    const bytes = Uint8Array.from(
      random.some(9, () =>
        random.pick([0x41, 0, 0x80, 0xa0, 0xbb, 0xbf, 0xc3, 0xd8, 0xdc, 0xe0, 0xed, 0xef, 0xf0, 0x9f, 0xf4, 0xff]),
      ),
    );
    const [decoder, cut] = [
      new TextDecoder(random.pick(["utf-8", "utf-16le"]), { fatal: random.below(4) === 0 }),
      random.below(9),
    ];
    return decoder.decode(bytes.subarray(0, cut), { stream: true }) + decoder.decode(bytes.subarray(cut));
  },
  encoding(random) {
    const given = text(random, ["a", "é", "€", "😀", "\ud83d", "\ufeff"]).repeat(random.pick([1, 3_000]));
    const bytes = new TextEncoder().encode(given);
    const { read, written } = new TextEncoder().encodeInto(given, new Uint8Array(5));
    return [bytes.slice(0, 9), new TextDecoder().decode(bytes).length, read, written, atob(btoa(given.slice(0, 2)))];
  },
  clone(random) {
    const value = randomValue(random, 2);
    const copy = structuredClone({ twice: [value, value], pattern: /a/g, more: random.pick([1, 2, 3, Math.max]) });
    return [spelled(copy).replace(/,"groups":.*?\)/g, ""), Object.is(...copy.twice)];
  },
  typedNumbers: ({ below, pick }) => Float64Array.of(below(1e6) / 8, 1).toLocaleString(pick(LOCALES)),
  longIntegers({ below, pick }) {
    const integer = () => pick([1n, -1n]) * ((1n << BigInt(pick([0, 31, 32, 63, 64, below(200)]))) - BigInt(below(3)));
    const [one, other, bits] = [integer(), integer() || 1n, pick([0, 8, 31, 32, 33, 64, 128])];
    const [cut, shift] = [[BigInt.asUintN(bits, one), BigInt.asIntN(bits, one)], BigInt(bits)];
    const rounded = BigInt(Number(one));
    return [...cut, one * other, one / other, one % other, one ^ other, one & other, one >> shift, rounded].map(String);
  },
  digest: (random) =>
    crypto.subtle.digest(random.pick(["SHA-1", "sha-256", "SHA-512", "MD5"]), new TextEncoder().encode(text(random, ["a", "é"]))),
  async promises(random) {
    const seen = [];
    const start = (number) => {
      const ways = [
        () => number,
        () => Promise.resolve(number),
        () => Promise.reject(number),
        () => new Promise((resolve) => queueMicrotask(() => resolve(number))),
      ];
      const promise = Promise.resolve()
        .then(random.pick(ways))
        .finally(() => seen.push(number));
      promise.catch(() => seen.push(-number));
      return promise;
    };
    const started = [1, 2, 3].map(start);
    clearTimeout(setTimeout(() => seen.push("cleared"), 0));
    const result = await Promise[random.pick(["all", "allSettled", "any", "race"])](started).catch(
      (error) => error.errors ?? error,
    );
    await new Promise((resolve) => setTimeout(resolve, 1));
    return [result, seen];
  },
  zod(random) {
    const order = {
      id: v4(),
      shop: random.pick(["https://example.com", "nope"]),
      at: "2024-01-02T03:04:05Z",
      count: random.below(3),
    };
    return Order.safeParseAsync(order).then(({ data, error }) => data?.at ?? error.issues.map(({ message }) => message));
  },
  luxon(random) {
    const local = DateTime.fromMillis(time(random), { zone: random.pick(ZONES), locale: random.pick(LOCALES) ?? "en-US" });
    return [
      local.plus({ months: 6 }).startOf("day").toISO(),
      local.toFormat("cccc d LLLL yyyy ZZZZ"),
      local.toLocaleString(DateTime.DATETIME_MED),
    ];
  },
  uuid: (random) => [v5(text(random, ["a", "é"]), v5.URL), validate(v7()), validate(crypto.randomUUID())],
};

/** What the component cannot do like Node.js, with what it says. */
export const REFUSALS = {
  locale: [/add it to `locales`/, () => new Date(0).toLocaleString("sw-KE")],
  pairs: [/alphabets of the locale 'cs' are not supported/, () => "ch".localeCompare("d", "cs")],
  currency: [/does not support DEM/, () => (1).toLocaleString("de", { style: "currency", currency: "DEM" })],
  localZone: [/the variable TZ is "Mars\/Base"/, () => (process.env.TZ = "Mars/Base")],
  calendar: [/does not support calendar/, () => new Intl.DateTimeFormat("en", { calendar: "hebrew" })],
  zone: [/Invalid time zone/, () => new Date(0).toLocaleString("en", { timeZone: "Mars/Base" })],
  oldName: [/shortOffset/, () => new Date(0).toLocaleString("en", { timeZone: "Europe/London", timeZoneName: "long" })],
  compact: [/does not support notation/, () => (1e6).toLocaleString("en", { notation: "compact" })],
  alphabet: [/no collation data for "山"/, () => "山".localeCompare("川")],
  lastGroup: [/use the result of exec/, () => /(\d)/.test("1") && RegExp.$1],
  lookbehind: [/cannot be combined/, () => new RegExp(String.raw`(?<=[\q{ab}])c`, "v")],
  plurals: [/no Intl.PluralRules/, () => new Intl.PluralRules("en")],
};

export async function outcome(name, seed, origin) {
  try {
    return spelled(await USES[name](generator(seed), origin));
  } catch (error) {
    return `throws ${error.name}`;
  }
}

const OTHERS = {
  refusal(name) {
    try {
      return `accepted: ${REFUSALS[name][1]()}`;
    } catch (error) {
      return error.message;
    }
  },
  scenario: async (name, origin) => spelled(await SCENARIOS[name](origin)),
  overlap: (_, origin) => overlapOf(origin),
  posixZone(rule) {
    process.env.TZ = rule;
    const texts = [new Date(2024, 0, 1), new Date(2024, 6, 1)].map((date) => date.toISOString());
    delete process.env.TZ;
    return texts;
  },
  random: () => `${Math.random()}`,
  log: () => `${console.log("a record: %d", 1, { list: [new Map([[1n, "a"]])] })}`,
  lenient: () => [
    "山".localeCompare("川", "ja"),
    "a".localeCompare("B", "en"),
    "a".localeCompare("B"),
    new Date(0).toLocaleDateString(),
  ],
};

export function describe(env, args) {
  const origin = args.get("origin", "");
  const resultOf = (name, given) => (name in USES ? outcome(name, given, origin) : OTHERS[name](given, origin));
  env
    .read(files.json("in"), { name: "in" })
    .rebalance()
    .map(async ([name, given]) => [name, given, await resultOf(name, given)])
    .write(files.writeJson("out"), { name: "out" });
}
