// Small programs as users write them. Each is a list of steps, which a pipeline and a plain loop both can run.

import { files, states, windows } from "../index.js";
import { Money, Point, generator, randomValue, spelled } from "./samples.js";

export const [MAP, LIST] = [states.map("map"), states.list("list")];

const user = (order) => order.user;
const valueOf = (order) => randomValue(generator(order.seed));
const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const bump = (counts, key) => counts.set(key, (counts.get(key) ?? 0) + 1);
const count = (sum = 0) => sum + 1;

export const PROGRAMS = {
  values: [["map", valueOf], ["map", (value) => ({ value })]],
  valuesInState: [["process", user, (order, context) => {
    context.emit(context.state);
    context.state = valueOf(order);
  }]],
  valuesInFolds: [["fold", user, (last, order) => (order.count % 3 === 0 ? last : valueOf(order))]],
  valuesInWindows: [["map", (order) => [order.user, valueOf(order)]], ["total", ([key]) => key, (all = [], [, value]) => [...all, value]]],
  valuesInMaps: [["process", user, (order, context) => {
    context.emit([context.use(MAP).has(order.item), context.use(MAP).get(order.item)]);
    context.use(MAP).set(order.item, valueOf(order));
  }]],
  valuesInLists: [["process", user, (order, context) => {
    const list = context.use(LIST);
    list.push(valueOf(order));
    if (list.length < 3) return;
    context.emit(list.toArray());
    list.clear();
  }]],
  words: [["flatMap", (order) => order.note.toLowerCase().match(/\p{L}+/gu)], ["total", (word) => word, count]],
  histogram: [["total", user, (counts = new Map(), order) => bump(counts, order.count)]],
  distinct: [["fold", user, (items = new Set(), order) => items.add(order.item)]],
  growing: [["fold", user, (counts = [], order) => (counts.push(order.count), counts)]],
  sparse: [["total", user, (slots = [], order) => Object.assign(slots, { [order.count]: order.item })]],
  minimum: [["fold", user, (least = Infinity, order) => (order.count > 7 ? Math.min(least, order.price) : least)]],
  mean: [["map", (order) => (order.count % 2) / (order.count % 3)], ["total", (ratio) => ratio, count]],
  days: [["total", (order) => new Date(order.at - (order.at % 86_400_000)), count]],
  latest: [["fold", user, (last, order) => (last?.getTime() > order.at ? last : new Date(order.at))]],
  longIds: [["total", (order) => order.id, count]],
  product: [["total", user, (product = 1n, order) => product * BigInt(order.count + 1)]],
  pairs: [["total", (order) => [order.user, order.count > 4], count]],
  objectKeys: [["total", (order) => ({ item: order.item, user: order.user }), count]],
  missingKeys: [["total", (order) => order.coupon, count]],
  halves: [["total", (order) => order.note.slice(0, 2), count]],
  points: [["fold", user, (point = new Point(0, 0), order) => new Point(point.sum % 100, order.count)]],
  money: [["total", user, (money = new Money(0n), order) => new Money(money.cents + BigInt(order.count))]],
  bits: [["fold", user, (bits = new Uint8Array(2), order) => ((bits[order.count >> 3] |= 1 << (order.count & 7)), bits)]],
  bytes: [["map", (order) => new TextEncoder().encode(order.note)], ["map", (bytes) => new TextDecoder().decode(bytes.subarray(1))]],
  optional: [["map", (order) => ({ coupon: order.coupon, item: order.item })], ["map", Object.keys]],
  shared: [["process", user, (order, context) => {
    const tally = { orders: 0 };
    context.state ??= { all: [tally], current: tally };
    context.state.current.orders += order.count;
    context.emit(context.state.all);
  }]],
  views: [["process", user, (order, context) => {
    const buffer = new ArrayBuffer(order.user === "ann" ? 16 : 1_024);
    context.state ??= { bytes: new Uint8Array(buffer), words: new Uint16Array(buffer, 2, 4), alone: new Uint8Array(9).subarray(3) };
    const { bytes, words, alone } = context.state;
    bytes[order.count] += 1;
    context.emit([...words, alone.byteOffset, alone.buffer.byteLength]);
  }]],
  hidden: [["process", user, (order, context) => {
    context.state ??= [new Map(), Object.defineProperty({}, "sum", { value: 0, writable: true }), Object.freeze({ a: 1 })];
    const [counts, totals, frozen] = context.state;
    counts.last ??= order.item;
    totals.sum += order.count;
    context.emit([counts.last, totals.sum, Object.keys(totals), Object.isFrozen(frozen)]);
  }]],
  inPlace: [["process", user, (order, context) => {
    const items = context.use(MAP);
    if (!items.has(order.item)) items.set(order.item, []);
    items.get(order.item).push(order.count);
    context.emit(items.get(order.item));
  }]],
  reused: [["flatMap", function* (order) {
    const row = {};
    for (row.at = 0; row.at < order.count % 3; row.at++) yield row;
  }]],
  nulls: [["fold", user, (last) => (last === undefined ? null : last === null ? 0 : undefined)]],
  asyncMap: [["map", async (order) => (await pause(order.count > 8 ? 2 : 0), 2 * order.count)]],
  asyncFilter: [["filter", async (order) => order.count === 2]],
  asyncKeys: [["fold", async (order) => order.item, async (sum = 0, order) => sum + (await order.count)]],
  asyncWindow: [["total", user, (sum = 0, order) => (order.count % 2 ? Promise.resolve(sum + 1) : sum + 100)]],
  asyncState: [["process", user, async (order, context) => {
    const before = context.use(MAP).get("sum") ?? 0;
    context.use(MAP).set("sum", before + (await order.count));
    await Promise.all([1, 2].map(async (factor) => context.emit((await factor) * before)));
  }]],
  asyncGenerator: [["flatMap", async function* (order) {
    for await (const word of order.note.split(" ")) yield word;
  }]],
  caught: [["map", (order) => Promise.reject(new Error(order.item)).catch((error) => error.message)]],
};

const STEPS = {
  map: (stream, function_) => stream.map(function_),
  flatMap: (stream, function_) => stream.flatMap(function_),
  filter: (stream, function_) => stream.filter(function_),
  fold: (stream, key, function_) => stream.keyBy(key).fold(function_),
  total: (stream, key, function_) => stream.keyBy(key).window(windows.endOfInput()).fold(function_),
  process: (stream, key, function_) => stream.keyBy(key).process(function_, { states: [MAP, LIST] }),
};

export function describe(env) {
  const orders = env.read(files.json("orders"), { name: "orders" });
  const rows = Object.entries(PROGRAMS).map(([name, steps]) =>
    steps.reduce((stream, [kind, ...functions]) => STEPS[kind](stream, ...functions), orders).map((row) => `${name} ${spelled(row)}`),
  );
  rows[0].union(...rows.slice(1)).write(files.writeLines("out"), { name: "rows" });
}
