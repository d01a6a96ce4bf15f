/**
 * Current rates of vertices, and their history over the last minutes. They arrive as events; without a stream they are
 * derived from two successive polls of the job.
 */
import { toNumber } from "../format/numbers";
import type { FiguresEvent, IoFigures, JobDetails, VertexRates, VertexSummary } from "../api/types";

/** Points kept: ten minutes at one a second. */
export const HISTORY_POINTS_MAX = 600;

/** Minimum time between two polls from which rates are derived. */
const GAP_MS_MIN = 500;

export type FiguresHistory = readonly FiguresEvent[];

/** Appends an event. An event with the same time as the last entry replaces it. An older event is ignored. */
export function pushFigures(history: FiguresHistory, event: FiguresEvent): FiguresHistory {
  const last = history[history.length - 1];
  if (last !== undefined && event.timestamp < last.timestamp) return history;
  const kept = last !== undefined && event.timestamp === last.timestamp ? history.slice(0, -1) : history;
  return [...kept.slice(Math.max(0, kept.length - HISTORY_POINTS_MAX + 1)), event];
}

/** Returns the rates between two polls of a job; null if the polls are too close together, or of different jobs. */
export function figuresBetween(before: JobDetails, after: JobDetails): FiguresEvent | null {
  const gapMs = after.now - before.now;
  if (before.jid !== after.jid || gapMs < GAP_MS_MIN) return null;
  const earlier = new Map(before.vertices.map((vertex) => [vertex.id, vertex]));
  const vertices: Record<string, VertexRates> = {};
  for (const vertex of after.vertices) {
    const past = earlier.get(vertex.id);
    if (past !== undefined) vertices[vertex.id] = vertexBetween(past, vertex, gapMs);
  }
  return { timestamp: after.now, vertices };
}

function vertexBetween(before: VertexSummary, after: VertexSummary, gapMs: number): VertexRates {
  const running = after.tasks.RUNNING ?? 0;
  const delta = (key: keyof IoFigures) =>
    // Counters restart with each attempt.
    Math.max(0, (toNumber(after.metrics[key]) ?? 0) - (toNumber(before.metrics[key]) ?? 0));
  const share = (key: keyof IoFigures) => (running === 0 ? 0 : Math.min(1, delta(key) / (gapMs * running)));
  const rate = (key: keyof IoFigures) => (delta(key) * 1_000) / gapMs;
  return {
    busy: share("accumulated-busy-time"),
    backPressured: share("accumulated-backpressured-time"),
    idle: share("accumulated-idle-time"),
    recordsInPerSecond: rate("read-records"),
    recordsOutPerSecond: rate("write-records"),
    bytesInPerSecond: rate("read-bytes"),
    bytesOutPerSecond: rate("write-bytes"),
    recordsIn: after.metrics["read-records"],
    recordsOut: after.metrics["write-records"],
    watermark: null,
  };
}
