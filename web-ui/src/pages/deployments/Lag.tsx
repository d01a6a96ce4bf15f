/** How far a job is behind its sources. */
import { useQuery } from "@tanstack/react-query";
import type { ReactElement } from "react";
import { getJson } from "../../api/client";
import { DETAILS_POLL_MS } from "../../api/queries";
import type { AggregatedMetric, JobDetails } from "../../api/types";
import { pathOf } from "../../api/urls";
import { formatCount } from "../../format/numbers";
import { Stat } from "../../ui/parts";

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

export function Lag({ job }: { job: JobDetails | undefined }): ReactElement {
  const lag = useQuery({
    queryKey: ["lag", job?.jid, job?.state],
    queryFn: () => (job?.state === "RUNNING" ? unreadRecords(job) : null),
    refetchInterval: DETAILS_POLL_MS,
  });
  return <Stat label="Lag" note="unread records" testid="stat-lag">{formatCount(lag.data)}</Stat>;
}
