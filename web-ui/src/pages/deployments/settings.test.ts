import { expect, test } from "vitest";
import { joinArgs } from "../../format/args";
import { applyEdits, type Settings, writeOptions } from "./settings";

const BASE: Settings = {
  args: ["-e", "for line in io.lines() do -- each\nprint(line)\nend", "a\r\nb", "a\nb", "\r", "", " it's "],
  env: { PEM: "a\r\nb\n", EMPTY: "" },
  options: { lines: "a\nb=c", padded: " x ", empty: "", quoted: '"x"', "odd key": "1", plain: "1 s" },
  parallelism: 3,
  generation: 2,
};

/** What a text area returns for a text. */
const shown = (text: string) => text.replace(/\r\n?/g, "\n");

test("fields that were not edited keep their values", () => {
  expect(applyEdits(BASE, { parallelism: "" })).toEqual({ ...BASE, parallelism: null, dropsState: false });
});

test("a new argument leaves the others as they were", () => {
  const args = `--batch-size 10 ${shown(joinArgs(BASE.args))}`;

  expect(applyEdits(BASE, { args })?.args).toEqual(["--batch-size", "10", ...BASE.args]);
});

test("a new option leaves the others as they were", () => {
  const options = `${shown(writeOptions(BASE.options))}\nadded = "2"`;

  expect(applyEdits(BASE, { options })?.options).toEqual({ ...BASE.options, added: '"2"' });
});

test("an edit within an option of several lines keeps its line breaks", () => {
  const edited = (from: string, to: string) => applyEdits(BASE, { options: writeOptions(BASE.options).replace(from, to) });

  expect(edited("b=c", "b=d")?.options.lines).toBe("a\nb=d");
  expect(edited('b=c"', "b=c")).toBeNull();
});

test("variables and options that the user has not touched follow a newer version", () => {
  const seen = { env: { A: "1", B: "1", C: "1", D: "1" }, options: { a: "1", b: "1" } };
  const newer = { ...BASE, env: { A: "1", B: "2", D: "1", E: "new" }, options: { a: "1", b: "2", c: "new" } };
  const applied = applyEdits(newer, { seen, variables: [["A", "mine"], ["B", "1"], ["C", "1"]], options: "a=mine\nb=1" });

  expect(applied?.env).toEqual({ A: "mine", B: "2", E: "new" });
  expect(applied?.options).toEqual({ a: "mine", b: "2", c: "new" });
});
