/** Finds recent failures: the newest exceptions of the jobs that changed last. */
import { useQueries } from "@tanstack/react-query";
import { getJson } from "../../api/client";
import type { JobExceptions, ListedJob } from "../../api/types";
import { shownState } from "../../live/jobs";
import type { ListedFailure } from "../../ui/FailureList";

/** Maximum number of jobs whose exceptions are loaded. */
const JOBS_MAX = 12;

/** Maximum number of failures shown. */
export const FAILURES_MAX = 8;

/** Returns jobs that may have failed recently: failed and restarting ones, then running ones, latest change first. */
function suspects(jobs: readonly ListedJob[]): ListedJob[] {
  const newest = (found: ListedJob[]) => found.sort((a, b) => b["last-modification"] - a["last-modification"]).slice(0, JOBS_MAX / 2);
  const failed = newest(jobs.filter((job) => ["FAILED", "FAILING", "RESTARTING"].includes(shownState(job))));
  return [...failed, ...newest(jobs.filter((job) => job.state === "RUNNING"))];
}

export function useFailures(jobs: readonly ListedJob[]): { failures: ListedFailure[]; loading: boolean; unknown: boolean } {
  const looked = suspects(jobs);
  const found = useQueries({
    queries: looked.map((job) => ({
      // A job that has not changed has no new failure.
      queryKey: ["failures", job.jid, job["last-modification"]],
      queryFn: () => getJson<JobExceptions>(`/jobs/${job.jid}/exceptions`),
      staleTime: Number.POSITIVE_INFINITY,
    })),
  });
  const failures = looked.flatMap(({ jid, name }, index) => {
    const entries = found[index]?.data?.exceptionHistory.entries ?? [];
    return entries.map(({ exceptionName, stacktrace, timestamp }) => ({ jid, "job-name": name, code: exceptionName, message: stacktrace, timestamp }));
  });
  failures.sort((a, b) => b.timestamp - a.timestamp);
  return { failures: failures.slice(0, FAILURES_MAX), loading: found.some((look) => look.isPending), unknown: found.some((look) => look.isError) };
}
