/** Decides whether a job's last failure is still relevant. */
import type { ExceptionEntry, JobStatus } from "../../api/types";

/** A running job counts as recovered once its last failure is older than this. */
const RECENT_MS = 10 * 60_000;

export interface LastFailure {
  newest: ExceptionEntry;
  /** Number of known failures with the same text. */
  times: number;
}

/** Returns the newest failure; null if the job has finished, was cancelled or has recovered. */
export function lastFailure(state: JobStatus, failures: readonly ExceptionEntry[], now: number): LastFailure | null {
  const newest = failures[0];
  if (newest === undefined || state === "FINISHED" || state === "CANCELED") return null;
  if (state === "RUNNING" && now - newest.timestamp > RECENT_MS) return null;
  return { newest, times: failures.filter(({ stacktrace }) => stacktrace === newest.stacktrace).length };
}
