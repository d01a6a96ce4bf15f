import { expect, test } from "vitest";
import { editsSince } from "./edits";

test("a deployment leaves only the edits that were made while it ran", () => {
  const [code, notes] = [{ path: "app.py", text: "one" }, { path: "notes.txt", text: "a" }];
  const deployed = { files: [code, notes], settings: { args: "--key user" }, sample: {} };
  const typed = { ...code, text: "one two" };

  expect(editsSince(deployed, structuredClone(deployed))).toBeNull();
  expect(editsSince(deployed, { ...deployed, files: [typed, notes] })).toEqual({ files: [typed], settings: {}, sample: {} });
});
