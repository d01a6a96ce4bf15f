// Sends the calls of SQL to functions, as the core does.

import assert from "node:assert/strict";
import { test } from "node:test";

import { application } from "../index.js";

function ask(function_, calls, types = [], offer = "scalarFunction") {
  const app = application((env) => env[offer]("mine", function_));
  const { operators } = JSON.parse(app.build('{"args": {}, "parallelism": 1, "edition": 2027, "takesLines": true}'));
  const batch = `{"arguments":[${calls.flat()}],"count":${calls.length},"types":${JSON.stringify(types)}}`;
  return app.call(operators[0].sqlFunction, batch).split("\n");
}

test("values of SQL arrive and return exactly", () => {
  for (const [type, sent, value] of [
    ["BIGINT", "-9007199254740993", -9007199254740993n],
    ["BIGINT", "1", 1n],
    [["ARRAY", "DOUBLE"], '["NaN",-0.0,0.30000000000000004,1e+17]', [NaN, -0, 0.1 + 0.2, 1e17]],
    ["STRING", String.raw`"\",9007199254740993\\"`, '",9007199254740993\\'],
    ["DECIMAL", '"12345678901234567890.10"', "12345678901234567890.10"],
    ["BYTES", "[0,255]", Uint8Array.of(0, 255)],
    [["MAP", "BOOLEAN", "BIGINT"], '{"false":9007199254740993}', new Map([[false, 9007199254740993n]])],
    [["ROW", [["__proto__", "BIGINT"]]], '{"__proto__":2}', { ["__proto__"]: 2n }],
  ]) {
    const seen = [];
    const same = (got) => seen.push(got) && got;
    assert.deepEqual(ask(same, [[sent], ["null"]], [type]), [sent, "null"]);
    assert.deepEqual(seen, [value, null]);
  }
});

test("a table has each row as it was yielded", () => {
  function* rows(count) {
    for (const row = { n: 0 }; row.n < count; row.n++) yield row;
  }
  assert.deepEqual(ask(rows, [[0], [2]], ["INT"], "tableFunction"), ["[]", '[{"n":0},{"n":1}]']);
});

test("each call of a batch has its own arguments and result", () => {
  const calls = [[String.raw`"a\n"`, 2], ['"b"', 1]];
  const repeat = (text, times) => text.repeat(times);
  assert.deepEqual(ask(repeat, calls, ["STRING", "INT"]), [String.raw`"a\na\n"`, '"b"']);
  assert.throws(() => ask(repeat, [...calls, ['"c"', -1]], ["STRING", "INT"]), /the arguments \["c",-1\]/);
  assert.deepEqual(ask(() => 7, [[], []]), ["7", "7"]);
});

test("a failure names the SQL function", () => {
  for (const [function_, reason] of [
    [async () => 1, "cannot be async"],
    [function* () { yield 1; return 2; }, "yield each record"],
    [() => new Date(NaN), "Invalid time"],
    [() => new Map([[null, 1]]), "cannot be null"],
  ]) {
    assert.throws(() => ask(function_, [[]]), new RegExp(`${reason}.*SQL function mine`, "s"));
  }
});
