/** Keeps the list of jobs current from events, and filters, sorts and sums it for the overview. */
import type { JobStatus, ListedJob, JobsEvent, ListedJobs } from "../api/types";

/** Applies an event: adds or replaces changed entries, drops removed ones, and sorts newest first. */
export function applyJobs(list: ListedJobs | undefined, event: JobsEvent): ListedJobs {
  if (list === undefined) return { jobs: sorted(event.jobs) };
  const changed = new Map(event.jobs.map((job) => [job.jid, job]));
  const removed = new Set(event.removed ?? []);
  const kept = list.jobs.filter((job) => !removed.has(job.jid) && !changed.has(job.jid));
  return { jobs: sorted([...kept, ...changed.values()]) };
}

function sorted(jobs: readonly ListedJob[]): ListedJob[] {
  return [...jobs].sort((a, b) => b["start-time"] - a["start-time"] || (a.jid < b.jid ? -1 : 1));
}

const TERMINAL: ReadonlySet<JobStatus> = new Set(["FAILED", "CANCELED", "FINISHED"]);

export function isTerminal(state: JobStatus): boolean {
  return TERMINAL.has(state);
}

/** A repair ends the job that it replaces as FAILED, because only that keeps its checkpoints. Nothing has gone wrong. */
export function shownState(job: Pick<ListedJob, "state" | "ended-on-request">): JobStatus | "ENDED" {
  return job["ended-on-request"] ? "ENDED" : job.state;
}

/** Returns the records per second that jobs read in total; null if none of them reports a rate. */
export function rateOf(jobs: readonly ListedJob[]): number | null {
  const known = jobs.map((job) => job["records-per-second"]).filter((rate) => typeof rate === "number");
  return known.length === 0 && jobs.length > 0 ? null : known.reduce((sum, rate) => sum + rate, 0);
}

export type JobSortKey = "name" | "state" | "start-time" | "duration" | "rate" | "tasks";

export interface JobSort {
  key: JobSortKey;
  descending: boolean;
}

/**
 * Returns the jobs whose name, id or state contains the text, sorted. Ties keep the order of the list: newest first.
 */
export function selectJobs(jobs: readonly ListedJob[], text: string, sort: JobSort, now: number): ListedJob[] {
  const wanted = text.trim().toLowerCase();
  const found = wanted === "" ? [...jobs] : jobs.filter((job) => `${job.name} ${job.jid} ${shownState(job)}`.toLowerCase().includes(wanted));
  const value = (job: ListedJob): string | number => {
    switch (sort.key) {
      case "name": return job.name.toLowerCase();
      case "state": return shownState(job);
      case "rate": return job["records-per-second"] ?? -1;
      case "tasks": return job.tasks.total ?? 0;
      case "start-time": return job["start-time"];
      case "duration": return (job["end-time"] > 0 ? job["end-time"] : now) - job["start-time"];
    }
  };
  const direction = sort.descending ? -1 : 1;
  return found.sort((a, b) => {
    const [left, right] = [value(a), value(b)];
    return left === right ? 0 : (left < right ? -1 : 1) * direction;
  });
}
