/** Reads the figures of a named job's charts from its job. */
import { getJson } from "../../../api/client";
import type { AggregatedMetric, JobAccumulators, JobDetails, Metric } from "../../../api/types";
import { pathOf } from "../../../api/urls";
import { toNumber } from "../../../format/numbers";

/** Returns null if no source reports its backlog. */
async function unreadRecords({ jid, plan }: JobDetails): Promise<number | null> {
  const backlogs: AggregatedMetric[] = [];
  for (const source of plan.nodes.filter(({ inputs = [] }) => inputs.length === 0)) {
    const path = pathOf("jobs", jid, "vertices", source.id, "subtasks", "metrics");
    const available = await getJson<AggregatedMetric[]>(path);
    const names = available.map(({ id }) => id).filter((name) => name.endsWith(".pendingRecords"));
    if (names.length > 0) backlogs.push(...await getJson<AggregatedMetric[]>(`${path}?agg=sum&get=${encodeURIComponent(names.join(","))}`));
  }
  return backlogs.length === 0 ? null : backlogs.reduce((total, { sum }) => total + (sum ?? 0), 0);
}

/** Returns `events`, `restarts`, `affected` and, if it is known, `lag`. */
export async function measure(job: JobDetails): Promise<Record<string, number>> {
  const [metrics, accumulators, lag] = await Promise.all([
    getJson<Metric[]>(`/jobs/${job.jid}/metrics?get=numRecordsInPerSecond,numRestarts`),
    getJson<JobAccumulators>(`/jobs/${job.jid}/accumulators`),
    job.state === "RUNNING" ? unreadRecords(job) : null,
  ]);
  const metric = (name: string) => toNumber(metrics.find(({ id }) => id === name)?.value) ?? 0;
  const affected = (accumulators["data-warnings"] ?? []).reduce((total, { count }) => total + count, 0);

  return { events: metric("numRecordsInPerSecond"), restarts: metric("numRestarts"), affected, ...(lag === null ? {} : { lag }) };
}
