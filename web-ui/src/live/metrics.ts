/** History of metrics, with one point per poll. */

/** Maximum number of points kept per metric. */
const POINTS_MAX = 300;

/** Longer pauses between polls, in seconds, are shown as gaps. */
const GAP_S = 15;

export interface Series {
  at: readonly number[];
  /** `null` marks a gap in polling. */
  values: readonly (number | null)[];
}

export type MetricHistory = Readonly<Record<string, Series>>;

/** Appends the values polled at a time, in seconds since 1970. Ignores times that are not newer than the last. */
export function appendMetrics(history: MetricHistory, at: number, seen: Readonly<Record<string, number>>): MetricHistory {
  const next: Record<string, Series> = { ...history };
  for (const [name, value] of Object.entries(seen)) {
    const before = history[name] ?? { at: [], values: [] };
    const last = before.at[before.at.length - 1];
    if (last !== undefined && last >= at) continue;
    const gap = last !== undefined && at - last > GAP_S;
    next[name] = {
      at: [...before.at, ...(gap ? [(last + at) / 2] : []), at].slice(-POINTS_MAX),
      values: [...before.values, ...(gap ? [null] : []), value].slice(-POINTS_MAX),
    };
  }
  return next;
}

/** Returns the `wanted` metrics that exist. If none exists, returns the first names in sorted order. */
export function defaultMetrics(names: readonly string[], wanted: readonly string[], most: number): string[] {
  const known = new Set(names);
  const found = wanted.filter((name) => known.has(name));
  return (found.length > 0 ? found : [...names].sort()).slice(0, most);
}
