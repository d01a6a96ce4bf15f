import { expect, test } from "vitest";
import type { DayUsage } from "../../api/types";
import { lastDays } from "./days";

test("days without usage are zero, and older days are left out", () => {
  const days = [["2026-12-01", 9], ["2026-12-31", 5]].map(([day, records]) => ({ day, used: { records }, names: [] }) as unknown as DayUsage);
  expect(lastDays(days, 3, Date.parse("2027-01-01T00:10:00Z"), ({ records }) => records)).toEqual([
    { day: "2026-12-30", value: 0 },
    { day: "2026-12-31", value: 5 },
    { day: "2027-01-01", value: 0 },
  ]);
});
