import { expect, test } from "vitest";
import { parseExactly, writeExactly } from "./exactJson";

test("numbers keep their digits, and strings are left alone", () => {
  const text = String.raw`{"a":[18446744073709551615,-0.0,1e400,7],"b\"1.0":"\\","c":"9007199254740993\u0001"}`;
  expect(writeExactly(parseExactly(text))).toBe(text);
  expect(parseExactly("[7,-1.5]")).toEqual([7, -1.5]);
});
