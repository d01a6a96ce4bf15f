import { expect, test } from "vitest";
import { formatMetered, readCount, readSize, readSpan, writeSize, writeSpan } from "./amounts";

test("sizes and spans read back exactly", () => {
  for (const value of [0, 1, 1_000, 1_025, 3 * 2 ** 29, 604_800_000, 2 ** 50]) {
    expect([readSize(writeSize(value)), readSpan(writeSpan(value))]).toEqual([value, value]);
  }
  expect([writeSize(2 ** 32), writeSpan(5_400_000)]).toEqual(["4 GiB", "90 min"]);
});

test("what is not an amount is refused", () => {
  expect(["4gb", " 1.5 K ", "12"].map(readSize)).toEqual([2 ** 32, 1_536, 12]);
  expect(["", "-1", "4 gx", "gb", "99999999 tb"].map(readSize)).toEqual(Array(5).fill(null));
  expect(["7", "7 weeks", "2h"].map(readSpan)).toEqual([null, null, 7_200_000]);
  expect(["1.5", "3 k", "", "20"].map(readCount)).toEqual([null, null, null, 20]);
});

test("a small metered amount differs from none", () => {
  expect([0, 0.0001, 1_234.5].map(formatMetered)).toEqual(["0", "<0.01", "1,234.50"]);
});
