import { expect, test } from "vitest";
import { withoutTerminalCodes } from "./terminal";

test.each([
  ["\x1b[1;31merror\x1b[0m: no such user", "error: no such user"],
  ["\x1b[38;2;255;0;0mred\x1b(B\x1b[m", "red"],
  ["\x1b[2K\x1b[?25l50%", "50%"],
  ["see \x1b]8;;https://example.com\x1b\\the manual\x1b]8;;\x07", "see the manual"],
  [String.raw`the job \u{1b}[32mok\u{1b}[0m`, "the job ok"],
  ["values[0m] and [31m stay", "values[0m] and [31m stay"],
])("terminal codes are removed from %j", (text, plain) => {
  expect(withoutTerminalCodes(text)).toBe(plain);
});
