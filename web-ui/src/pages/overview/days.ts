/** Prepares a tenant's usage for a chart by day. */
import type { DayUsage, UsedAmounts } from "../../api/types";

const DAY_MS = 86_400_000;

export interface DayValue {
  /** The day in UTC: 2026-12-31. */
  day: string;
  value: number;
}

export function processorSeconds(used: UsedAmounts): number {
  return used["processor-seconds"] + (used["host-processor-seconds"] ?? 0);
}

/** Returns a value for each of the last `count` days, today last. The server omits the days without usage. */
export function lastDays(days: readonly DayUsage[], count: number, now: number, valueOf: (used: UsedAmounts) => number): DayValue[] {
  const values = new Map(days.map(({ day, used }) => [day, valueOf(used)]));
  return Array.from({ length: count }, (_, index) => {
    const day = new Date(now - (count - 1 - index) * DAY_MS).toISOString().slice(0, "2026-12-31".length);
    return { day, value: values.get(day) ?? 0 };
  });
}
