import { expect, it } from "vitest";
import { bundleForm } from "./bundleForm";

const fieldsOf = (...names: string[]) => [...bundleForm(names.map((name) => new File([], name))).keys()];

it("the program is found among its files", () => {
  expect(fieldsOf("app.py", "library.zip", "python.wasm")).toEqual(["file", "file", "jarfile"]);
  expect(fieldsOf("a.out")).toEqual(["jarfile"]);
});

it("an ambiguous choice is rejected", () => {
  expect(() => fieldsOf("a.wasm", "b.wasm")).toThrow("exactly one");
  expect(() => fieldsOf("a.py", "b.py")).toThrow("exactly one");
});
