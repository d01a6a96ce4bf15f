import { expect, test } from "vitest";
import { barsOf } from "./bars";
import { completions } from "./completion";
import { streamTable } from "./scripts";
import { CHARS_MAX, ResultTable, ROWS_MAX } from "./table";

function folded(changes: string[], shape = {}) {
  const table = new ResultTable({ columns: [], updating: true, order: [], limit: null, ...shape });
  table.apply(changes);
  return table;
}

const cells = (table: ResultTable) => table.rows().flatMap((row) => row.cells);
const add = (json: unknown) => `{"after":[${json}]}`;
const remove = (json: unknown) => `{"before":[${json}]}`;

test("cells keep their digits", () => {
  const table = folded([add('9007199254740993,1.50,"a\\"1.0",null,{"n":[1.0]}'), add("9007199254740993"), remove("9007199254740992")]);
  expect(cells(table)).toEqual(["9007199254740993", "1.50", 'a"1.0', null, '{"n":[1.0]}', "9007199254740993"]);
});

test("an update keeps its place, and a delete takes one of equal rows", () => {
  expect(cells(folded([add(1), add(2), add(2), '{"before":[1],"after":[3]}', remove(2)]))).toEqual(["3", "2"]);
});

test("the order of changes does not matter in the end", () => {
  const changes = [add(1), add(1), '{"before":[1],"after":[2]}', '{"before":[2],"after":[3]}', remove(1)];
  const orders = (rest: string[]): string[][] =>
    rest.length === 0 ? [[]] : rest.flatMap((first, at) => orders(rest.filter((_, other) => other !== at)).map((order) => [first, ...order]));
  for (const order of orders(changes)) expect(cells(folded(order))).toEqual(["3"]);
});

test.each([
  ["DECIMAL(38, 1)", ["9007199254740992.2", "9007199254740992.1", "10.0", "9.0", null]],
  ["DOUBLE", ["NaN", "Infinity", "1e21", "-1", null]],
  ["STRING", ["a", "B", "9", "10", null]],
])("rows are sorted as %s", (type, sorted) => {
  const shape = { columns: [{ name: "x", type }], order: [{ column: 0, descending: true, "nulls-first": false }] };
  expect(cells(folded(sorted.map((cell) => add(JSON.stringify(cell))).reverse(), shape))).toEqual(sorted);
});

test("only a table that appends drops rows to make room", () => {
  const many = Array.from({ length: ROWS_MAX + 2 }, (_, n) => add(n));
  const appending = folded(many, { updating: false, limit: many.length });
  expect([appending.isTooLarge, appending.dropped, cells(appending)[0], appending.hasReachedLimit]).toEqual([false, 2, "2", true]);
  expect(folded(many).isTooLarge).toBe(true);
  expect(folded([remove(`"${"x".repeat(CHARS_MAX)}"`)]).isTooLarge).toBe(true);
});

test("the name of a stream stays text", () => {
  expect(streamTable("t", "a'); --")).toContain("'a''); --'");
});

test("a name is completed in any letter case, with backticks where it needs them", () => {
  const texts = (text: string, caret = text.length) => completions(text, caret, ["sales", "Sale `x`", "item"]).map((one) => text.slice(0, one.start) + one.text);
  expect(texts("SELECT\nt.SA")).toEqual(["SELECT\nt.sales", "SELECT\nt.`Sale ``x```"]);
  expect(texts("(`it")).toEqual(["(`item`"]);
  expect([texts("item"), texts("sa "), texts("salt", 2)]).toEqual([[], [], []]);
});

test("bars reach from zero to their values, and other values have none", () => {
  const bars = barsOf(["-1", "3", null, "NaN", "Infinity"].map((value, id) => ({ id, cells: [value] })), 0, 0);
  expect(bars.map(({ start, width }) => [start, width])).toEqual([[0, 0.25], [0.25, 0.75], [0.25, 0], [0.25, 0], [0.25, 0]]);
});
