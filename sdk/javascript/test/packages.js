// A use of each of some popular packages. packages.test.js makes this the application of a new project.

import { application, files } from "millrace";

const AT = "2024-03-31T00:30:00Z";

/** Each is loaded only when it is used, so that one that fails does not hide the others. */
export const USES = {
  ajv: [
    () => import("ajv"),
    (Ajv) => [1, "x"].map((n) => new Ajv().compile({ type: "object", properties: { n: { type: "integer" } } })({ n })),
  ],
  "csv-parse": [() => import("csv-parse"), ({ parse }) => parse('a,b\n1,"x,y"\n', { columns: true }).toArray()],
  "date-fns": [() => import("date-fns"), (fns) => fns.formatDistance(fns.addDays(fns.parseISO(AT), 40), new Date(AT))],
  dayjs: [() => import("dayjs"), (dayjs) => dayjs(AT).add(90, "minute").toISOString()],
  "decimal.js": [() => import("decimal.js"), (Decimal) => new Decimal("0.1").plus("0.2").sqrt().toString()],
  "fast-xml-parser": [
    () => import("fast-xml-parser"),
    ({ XMLParser }) => new XMLParser().parse("<a><b>1</b><b>x &amp; y</b></a>"),
  ],
  "js-yaml": [() => import("js-yaml"), (yaml) => yaml.dump(yaml.load("a: [1, 2024-01-02]\nb: {c: ü}"))],
  lodash: [
    () => import("lodash"),
    (_) => [_.groupBy([1.2, 2.1, 1.7], Math.floor), _.camelCase("déjà vu"), _.template("<%= a %>")({ a: 1 })],
  ],
  "lru-cache": [
    () => import("lru-cache"),
    ({ LRUCache }) => [...new LRUCache({ max: 2, ttl: 60_000 }).set(1, 1).set(2, 2).set(3, 3).keys()],
  ],
  luxon: [
    () => import("luxon"),
    ({ DateTime }) => DateTime.fromISO(AT, { zone: "Europe/Berlin", locale: "de" }).plus({ hours: 1 }).toFormat("ffff"),
  ],
  moment: [() => import("moment"), (moment) => moment.utc(AT).endOf("isoWeek").format("dddd, Do MMMM YYYY HH:mm")],
  ms: [() => import("ms"), (ms) => [ms("2.5 hrs"), ms(60_000, { long: true })]],
  nanoid: [() => import("nanoid"), ({ nanoid }) => [nanoid().length, nanoid() === nanoid()]],
  pako: [() => import("pako"), (pako) => new TextDecoder().decode(pako.ungzip(pako.gzip("grüße ".repeat(9))))],
  papaparse: [() => import("papaparse"), (papa) => papa.parse('a,b\n1,"x,y"', { header: true, dynamicTyping: true }).data],
  protobufjs: [
    () => import("protobufjs"),
    (protobuf) => {
      const type = protobuf.parse('syntax = "proto3"; message M { string s = 1; sint64 n = 2; }').root.lookupType("M");
      const bytes = type.encode({ s: "é", n: -5 }).finish();
      return [[...bytes], type.decode(bytes).toJSON()];
    },
  ],
  qs: [() => import("qs"), (qs) => qs.stringify(qs.parse("a[b][]=1&a[b][]=%C3%A9"))],
  semver: [() => import("semver"), (semver) => semver.maxSatisfying(["1.2.3", "1.10.0", "2.0.0"], "^1.2")],
  uuid: [() => import("uuid"), (uuid) => [uuid.v5("a", uuid.v5.DNS), uuid.version(uuid.v4()), uuid.version(uuid.v7())]],
  validator: [
    () => import("validator"),
    (is) => [is.isEmail("ü@example.com"), is.isURL("http://a"), is.isIBAN("DE89370400440532013000")],
  ],
  zod: [() => import("zod"), (z) => ["https://example.com", "no"].map((url) => z.url().safeParse(url).error?.issues[0].message)],
};

export async function outcome([load, use]) {
  try {
    const module = await load();
    const exports = typeof module.default === "function" ? module.default : { ...module.default, ...module };
    return JSON.stringify(await use(exports));
  } catch (error) {
    return `throws ${error}`;
  }
}

export const functions = application((env) => {
  env
    .read(files.lines("in"), { name: "in" })
    .map(async (name) => `${name} ${await outcome(USES[name])}`)
    .write(files.writeLines("out"), { name: "out" });
});
