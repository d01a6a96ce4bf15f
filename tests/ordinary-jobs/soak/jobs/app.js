// Gives the runtime varied work for each number, and reports every `--every` records. It keeps a bounded amount of data.

import { createHash, createHmac, randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { gunzipSync, gzipSync } from "node:zlib";

import { application, native, states, streams } from "millrace";

const KEYS = 1_000;
const ALPHABETS = ["plain ", "grüße ", "東京 ", "😀 "];

const recent = states.map("recent");
const price = new Intl.NumberFormat("de-DE", { style: "currency", currency: "EUR" });

/** Each takes a text and a number. Their count is prime, so each meets every alphabet and length. */
const WORK = [
  (text) => console.log(text),
  (text, number) => console.error({ text, number }),
  (text) => JSON.parse(JSON.stringify({ text }, (_, value) => value)),
  (text, number) => JSON.stringify({ [`field ${number}`]: [text, number / 7] }),
  (text) =>
    text
      .replace(/(\S)\s/gu, "$1-")
      .toUpperCase()
      .split("-", 5),
  (text) => new TextDecoder().decode(new TextEncoder().encode(text)),
  (text) => {
    try {
      JSON.parse(text);
    } catch (error) {
      return new RangeError(text, { cause: error }).stack;
    }
    throw new Error("the text is no JSON");
  },
  (text) => {
    const cycle = { text, children: [] };
    cycle.children.push({ parent: cycle });
    return structuredClone(cycle);
  },
  (text) => Promise.reject(new Error(text)).catch(String),
  (text) => createHmac("sha256", randomUUID()).update(createHash("md5").update(text).digest()).digest("hex"),
  (text, number) => (number % 10 === 0 ? gunzipSync(gzipSync(text)) : Buffer.from(text).toString("base64")),
  (_, number) => [price.format(number), new URL(`/${number}?a=b`, "https://example.com").href, BigInt(number) ** 9n],
  (_, number) => (number % 10 === 0 ? readFileSync(import.meta.filename) : new Date(number * 60_000).toISOString()),
];

/** The reports have this count. It would start again in a new instance, which could hide a leak. */
let seen = 0;

async function work(record) {
  const number = Number(record);
  const text = ALPHABETS[number % ALPHABETS.length].repeat(1 + ((number * 7) % 251));
  await WORK[number % WORK.length](text, number);
  return { number, seen: ++seen, text: text.slice(0, 24).toWellFormed() };
}

export const functions = application((env, args) => {
  const every = Number(args.get("every"));

  function remember({ number, seen: count, text }, context) {
    context.state = { count: (context.state?.count ?? 0) + 1, text, at: new Date(number) };
    if (number % 7 === 0) context.use(recent).set(number % 3, text);
    if (number % 101 === 0) context.state = undefined;
    if ((number + 1) % every === 0) context.emit(count);
  }

  env
    .read(native("datagen"), { uid: "numbers" })
    .map(work)
    .keyBy(({ number }) => number % KEYS)
    .process(remember, { states: [recent], uid: "remember" })
    .write(streams.json(args.get("progress")), { uid: "progress" });
});
