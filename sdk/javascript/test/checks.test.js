// The check of stored state, called as the core calls it: a change of a class gives the old values, or is refused.

import assert from "node:assert/strict";
import { test } from "node:test";

import { exactValues } from "../exact.js";
import { application, customSource, files, registerClass, states, windows } from "../index.js";
import { generator, randomValue } from "./samples.js";

const SEED = Number(process.env.MILLRACE_SEED ?? 1);

function planOf(describe, hasExactValues = true) {
  const functions = application((env) => describe(env.read(files.json("in")), env));
  return [JSON.parse(functions.build(JSON.stringify({ args: {}, parallelism: 1, hasExactValues, takesLines: true }))), functions];
}

/** Returns a function that checks items, which are JSON. */
function checker({ by, isExact } = { by: String, isExact: true }) {
  const [{ steps }, functions] = planOf((records) => records.keyBy(by).fold(assert.fail), isExact);
  return (part, ...items) => functions.call(steps[1].check, `{"items":[${items}],"name":"a \\"[name\\"","part":"${part}"}`);
}

const check = checker();
const stored = (name, fields) => JSON.stringify({ "\ufdd0": ["class", exactValues().record(fields), name] });
const refusal = (message) => (text) => typeof text === "string" && message.test(text) && !/\n\s+at /.test(text);

test("every step with keys or states has a check, and other functions keep their numbers", () => {
  const [{ steps }] = planOf((records, env) => {
    const keyed = records.keyBy();
    keyed.fold(String);
    env.read(customSource(() => {}));
    keyed.process(String);
    keyed.intervalJoin(keyed, [0, 1], String);
    keyed.window(windows.endOfInput()).process(String);
    keyed.window(windows.endOfInput()).coGroup(keyed, String);
    records.process(String, { states: [states.operatorList("list")] });
  });
  const unchecked = steps.filter((step) => step.check === undefined);
  assert.deepEqual(
    unchecked.map(({ does }) => does.source.function),
    [undefined, 1],
  );
});

test(`what was stored is accepted, and keys come back as they are: seed ${SEED}`, () => {
  const random = generator(SEED);
  for (let round = 0; round < 300; round++) {
    const values = random.some(4, () => randomValue(random));
    const [keys, kept] = [exactValues().key, exactValues().state].map((freeze) =>
      values.map((value) => JSON.stringify(freeze(value))),
    );
    for (const part of ["keys", "entryKeys"]) assert.equal(check(part, ...keys), `[${keys}]`);
    for (const part of ["state", "entryValues", "records", "secondRecords", "triggerState"])
      assert.equal(check(part, ...kept), "null");
  }
});

test("a key that no function has seen keeps all its digits", () => {
  const keys = ["12345678901234567891", '{"id":[-9007199254740993,"],"]}'];
  assert.equal(checker({ isExact: false })("keys", ...keys), `[${keys}]`);
});

test("without exact values, an exact key is another key, and a Map cannot be a state", () => {
  const lenient = checker({ by: String, isExact: false });
  assert.equal(lenient("keys", JSON.stringify(exactValues().key(new Date(0)))), '["1970-01-01T00:00:00.000Z"]');
  assert.throws(() => lenient("state", JSON.stringify(exactValues().state(new Map()))), refusal(/a Map in a state/));
});

test("a class that was renamed is refused, wherever its instance is", () => {
  for (const part of ["keys", "entryKeys", "state", "entryValues", "records", "secondRecords", "triggerState"]) {
    assert.throws(() => check(part, "1", `{"a":[${stored("Balance", { cents: 1 })}]}`), refusal(/registerClass\("Balance", /));
  }
});

test("a renamed field is refused also if it holds a zero", () => {
  class Errors {
    failures = 0;
  }
  registerClass("Errors", Errors);
  assert.throws(() => check("state", stored("Errors", { errors: 0 })), refusal(/lost the stored field 'errors'/));
});

test("an added field that other code has to supply is accepted with one warning", (context) => {
  const warnings = [];
  context.mock.method(console, "warn", (text) => warnings.push(text));
  const classOf = (body) => new Function(`return class { count = 0; cents = 0; add() { ${body} } }`)();
  for (const body of ["this.cents += 1", "this.cents++", "return (this.cents -= 1)", "++this.cents"]) {
    const type = classOf(body);
    registerClass(body, type);
    assert.equal(check("state", stored(body, { count: 1 }), stored(body, { count: 2 })), "null");
    assert.match(warnings.pop(), /computes with the field 'cents'/);

    registerClass(body, type, { encode: (value) => ({ ...value }), decode: (fields) => Object.assign(new type(), fields) });
    assert.equal(check("state", stored(body, { count: 1 })), "null");
  }
  for (const body of ["this.cents ??= 0; this.cents++", "if (this.cents) this.cents++", "this.cents++; delete this.cents"]) {
    registerClass(body, classOf(body));
    assert.equal(check("state", stored(body, { count: 1 })), "null");
  }
  assert.deepEqual(warnings, []);
});

test("decode can move a field, and a field that a method sets is no renamed one", () => {
  class Account {
    amount = 0;
    visit() {
      this.last = 1;
    }
  }
  const encode = (account) => ({ ...account });
  registerClass("Copied", Account, { encode, decode: (fields) => Object.assign(new Account(), fields) });
  registerClass("Moved", Account, { encode, decode: ({ cents, amount = cents }) => Object.assign(new Account(), { amount }) });
  assert.throws(
    () => check("state", stored("Copied", { cents: 5 })),
    refusal(/lost the stored field 'cents', and gained 'amount'/),
  );
  assert.equal(
    check("state", stored("Moved", { cents: 5 }), stored("Copied", { last: 1 }), stored("Copied", { cents: 0 })),
    "null",
  );
});

test("the argument that a constructor is tried with says nothing about a type", () => {
  class Word {
    constructor(text) {
      [this.text, this.letters] = [text, text.length];
    }
  }
  registerClass("Word", Word);
  assert.equal(check("state", JSON.stringify(exactValues().state(new Word("tea")))), "null");
});

/** The text of each type's initial value, and a stored value. */
const TYPES = [
  ["0", 7],
  ['""', "x"],
  ["false", true],
  ["0n", 7n],
  ["[]", [1]],
  ["new Map()", new Map([[1, 2]])],
  ["({})", { a: 1 }],
];

test(`a seeded change of a class is refused unless it is harmless: seed ${SEED}`, () => {
  const { below, pick } = generator(SEED);
  for (let round = 0; round < 300; round++) {
    const before = Object.fromEntries(["one", "two", "three"].slice(below(2)).map((field) => [field, pick(TYPES)]));
    const [field, change] = [pick(Object.keys(before)), pick(["none", "added", "removed", "renamed", "retyped"])];
    const { [field]: type, ...others } = before;
    const after = {
      none: before,
      added: { ...before, four: pick(TYPES) },
      removed: others,
      renamed: { ...others, four: type },
      retyped: { ...others, [field]: pick(TYPES.filter((other) => other !== type)) },
    }[change];
    const fields = Object.entries(after).map(([name, [initial]]) => [name, initial]);
    const body = pick([
      fields.map(([name, initial]) => `${name} = ${initial};`).join(" "),
      `constructor({ ${fields.map((pair) => pair.join(" = "))} }) { ${fields.map(([name]) => `this.${name} = ${name};`).join(" ")} }`,
    ]);
    registerClass(`Seeded${round}`, new Function(`return class { ${body} }`)());
    const item = stored(`Seeded${round}`, Object.fromEntries(Object.entries(before).map(([name, [, value]]) => [name, value])));
    const [names, about] = [refusal(new RegExp(`'Seeded${round}'`)), `${change}: ${item} as ${body}`];
    if (change === "renamed" || change === "retyped") assert.throws(() => check("state", item), names, about);
    else assert.equal(check("state", item), "null", about);
    if (change === "none") assert.equal(check("keys", item), `[${item}]`, about);
    else assert.throws(() => check("keys", item), names, about);
  }
});
