import { expect, test } from "vitest";
import { RECORD_CHARACTERS_MAX, recordOf } from "./records";
import { startOf, TAIL_RECORDS } from "./tail";

test("a tail begins near the end, but not before the oldest record", () => {
  expect(startOf(undefined)).toBe(0);
  expect(startOf({ first: 7, next: 9 })).toBe(7);
  expect(startOf({ first: 7, next: 5_000 })).toBe(5_000 - TAIL_RECORDS);
});

test("a long record is shortened, and says so", () => {
  expect(recordOf(3, "x".repeat(RECORD_CHARACTERS_MAX)).isCut).toBe(false);
  expect(recordOf(3, "x".repeat(1 << 20))).toEqual({ number: 3, text: "x".repeat(RECORD_CHARACTERS_MAX), isCut: true });
});
