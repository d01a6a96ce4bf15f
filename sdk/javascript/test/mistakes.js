// Programs with a mistake, each on one line, with its message. Their input is the numbers 1, 2 and 3.

import { files, registerClass, states, triggers, windows } from "../index.js";

class Order {
  id = 1;
}

const [SEEN, RULES] = [states.map("seen"), states.broadcast("rules")];
const fail = (number) => (number === 2 ? null.field : number);
const cyclic = (value = {}) => Object.assign(value, { value });
const all = (numbers) => numbers.keyBy(() => "all");

export const MISTAKES = {
  throws: [/TypeError: [^]*The record: 2/, (numbers) => numbers.map(fail)],
  rejects: [/TypeError: [^]*The record: 2/, (numbers) => numbers.filter(async (number) => fail(await number))],
  rejectsInWindow: [/The record: 2/, (numbers) => all(numbers).window(windows.endOfInput()).fold(async (_, number) => fail(number))],
  long: [/The record: "x{499}…\n/, (numbers) => numbers.map(() => "x".repeat(900)).map(() => fail(2))],
  instance: [/instance of _?Order .*registerClass[^]*The record: 1/, (numbers) => numbers.map(() => [new Order()])],
  function: [/a function cannot be/, (numbers) => numbers.keyBy(() => fail).fold(() => 1)],
  cycle: [/contains itself/, (numbers) => all(numbers).process((_, context) => (context.state = cyclic()))],
  promise: [/await it first/, (numbers) => numbers.map((number) => ({ number: Promise.resolve(number) }))],
  notAList: [/has to return a list, but returned 1/, (numbers) => numbers.flatMap((number) => number)],
  generator: [/cannot be a generator/, (numbers) => numbers.process(function* (number) { yield number; })],
  timer: [/a time has to be .* but is "soon"/, (numbers) => all(numbers).process((_, context) => context.setTimer("soon"))],
  clock: [/there is no clock "wall"/, (numbers) => all(numbers).process((_, context) => context.setTimer(1, "wall"))],
  counter: [/finite number/, (numbers) => numbers.process((_, context) => context.sum("sum", NaN))],
  undeclared: [/"seen" is not among the `states`/, (numbers) => all(numbers).process((_, context) => context.use(SEEN))],
  readOnly: [/only by the function of the broadcast/, (numbers) => all(numbers).process((_, context) => context.use(RULES).set(1, 1), { states: [RULES] })],
  late: [/after its function had ended/, (numbers, first) => numbers.process((number, context) => (first ??= context).emit(number))],
  option: [/no option 'ontimer'/, (numbers) => all(numbers).process(fail, { ontimer: fail })],
  noKeys: [/call keyBy first/, (numbers) => all(numbers).connect(numbers)],
  noWindows: [/needs windows such as/, (numbers) => all(numbers).window("1 min")],
  noFunction: [/needs a function, but got "id"/, (numbers) => numbers.keyBy("id")],
  fraction: [/cannot grow by 0.5/, (numbers) => numbers.process((_, context) => context.count("halves", 0.5))],
  opening: [/no licence[^]*The subtask/, (numbers) => numbers.map(String, { open: () => Promise.reject(new Error("no licence")) })],
  subtask: [/from 0 to 0, but returned 1[^]*The record: 1/, (numbers) => numbers.partitionCustom((number) => number).map(String)],
  gap: [/1 ms or more, but is 0/, (numbers) => all(numbers.timestamps(Number)).window(windows.session(() => 0)).minBy(Number)],
  least: [/minBy\(\) cannot compare "NaN" with 1[^]*The record: 2/, (numbers) => all(numbers).minBy((number) => (number === 2 ? NaN : number))],
  decision: [/onElement\(\) has to return one of/, (numbers) => numbers.windowAll(windows.endOfInput(), { trigger: triggers.custom({ onElement: () => true }) }).minBy(Number)],
  noMerge: [/needs the method onMerge/, (numbers) => numbers.windowAll(windows.session(1), { trigger: triggers.custom({ onElement() {} }) })],
  private: [/register it with \{ encode, decode \}/, () => registerClass("Secret", class { #id; has = () => this.#id; })],
};

/** Mistakes only without exact values. */
export const LOSSES = {
  map: [/a Map in a record would become \{\}.*"exact"/, (numbers) => numbers.map(() => ({ counts: new Map() }))],
  set: [/a Set in a state would become \{\}/, (numbers) => all(numbers).window(windows.endOfInput()).fold(() => new Set())],
  state: [/NaN in a state would become null/, (numbers) => all(numbers).fold((sum, number) => sum + number)],
  key: [/Infinity in a key would become null/, (numbers) => numbers.keyBy((number) => [number / 0]).fold(() => 1)],
};

/** Mistakes that Node.js reports in its own way. */
export const IN_COMPONENT = {
  recursion: [/RangeError: Maximum call stack size/, (numbers) => numbers.map(function deeper(number) { return deeper(number) + number; })],
  stuck: [/nothing is left that could settle it[^]*The record: 1/, (numbers) => numbers.map(() => new Promise(() => {}))],
  forgotten: [/after its function had ended/, (numbers) => numbers.process((number, context) => [number].forEach(async (item) => context.emit(await item)))],
};

export function describe(env, args) {
  const [, build] = { ...MISTAKES, ...LOSSES, ...IN_COMPONENT }[args.get("mistake")];
  build(env.read(files.json("in"), { name: "in" })).write(files.writeJson("out"), { name: "out" });
}
