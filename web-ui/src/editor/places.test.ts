import { expect, test } from "vitest";
import { placeIn, wordAt } from "./places";

test("an error leads to the innermost line of the user's file", () => {
  const python = 'Traceback:\n  File "app.py", line 12, in add\n  File "app.py", line 3, in price\n  File "json/decoder.py", line 9, in decode';

  expect(placeIn(python, "app.py")).toEqual({ line: 3 });
  expect(placeIn("TypeError\n    at add (app.ts:8:42)\nThe step was added\n    at <anonymous> (app.ts:16:14)", "app.ts")).toEqual({ line: 8 });
  expect(placeIn("`build`: a+b.sql:9:18: there is no column", "a+b.sql")).toEqual({ line: 9 });
  expect(placeIn('File \x1b[35m"app.py"\x1b[0m, line \x1b[35m7\x1b[0m', "app.py")).toEqual({ line: 7 });
  expect(placeIn("lua: /count.lua:2: attempt to call a nil value", "count.lua")).toEqual({ line: 2 });
});

test("a file of the same name in another directory is not marked", () => {
  expect(placeIn('at f (node_modules/a/app.js:4:1)\nFile "lib/app.js", line 2', "app.js")).toBeNull();
});

test("columns count characters", () => {
  expect(wordAt("'😀' größe + 1", 5)).toEqual([5, 10]);
  expect(wordAt("SELECT", 7)).toEqual([6, 6]);
});
