import { expect, it } from "vitest";
import { bundleForm } from "./bundleForm";

const fieldsOf = (...names: string[]) => [...bundleForm(names.map((name) => new File([], name))).keys()];

it("the program is found among its files", () => {
  expect(fieldsOf("app.py", "library.zip", "python.wasm")).toEqual(["file", "file", "jarfile"]);
  expect(fieldsOf("a.out")).toEqual(["jarfile"]);
});

it("a source file is found among its modules and data", () => {
  expect(fieldsOf("util.py", "app.py")).toEqual(["file", "jarfile"]);
  expect(fieldsOf("orders.js", "prices.json")).toEqual(["jarfile", "file"]);
});

it("an ambiguous choice is rejected", () => {
  expect(() => fieldsOf("a.wasm", "b.wasm")).toThrow("exactly one");
  expect(() => fieldsOf("a.py", "b.py")).toThrow("exactly one");
});
