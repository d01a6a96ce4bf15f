/** Charts of a named job's events, lag and errors. The cluster keeps no history of them, so they begin when the page opens. */
import { useQuery, useQueryClient } from "@tanstack/react-query";
import type { ReactElement } from "react";
import { deploymentPath } from "../../../api/deployments";
import { keys } from "../../../api/keys";
import { DETAILS_POLL_MS } from "../../../api/queries";
import type { DeploymentName, JobDetails } from "../../../api/types";
import { formatShort } from "../../../format/numbers";
import { isTerminal } from "../../../live/jobs";
import { appendMetrics, type MetricHistory } from "../../../live/metrics";
import { Chart } from "../../../ui/chart/Chart";
import { measure } from "./measure";

/** The axes reach at least this value, so that their ticks are whole numbers. */
const AXIS_MAX_AT_LEAST = 4;

const LOOK = { axis: "time", height: 104, format: formatShort, maxAtLeast: AXIS_MAX_AT_LEAST } as const;

/** The history belongs to the name, so it continues when a new version starts another job. */
function useHistory(deployment: DeploymentName, job: JobDetails): MetricHistory | undefined {
  const client = useQueryClient();
  const queryKey = keys.metrics(deploymentPath(deployment), undefined);
  const extend = async () => {
    const figures = await measure(job);
    return appendMetrics(client.getQueryData<MetricHistory>(queryKey) ?? {}, Date.now() / 1_000, figures);
  };
  return useQuery({ queryKey, queryFn: extend, refetchInterval: DETAILS_POLL_MS, enabled: !isTerminal(job.state) }).data;
}

export function Charts({ deployment, job }: { deployment: DeploymentName; job: JobDetails }): ReactElement | null {
  const history = useHistory(deployment, job);
  if (history === undefined && isTerminal(job.state)) return null;

  const times = history?.events?.at ?? [];
  // A figure that was unknown at some time has a gap there.
  const valuesOf = (name: string) => {
    const known = new Map(history?.[name]?.at.map((at, index) => [at, history[name]?.values[index]]));
    return times.map((at) => known.get(at) ?? null);
  };

  return (
    <section className="grid charts" aria-label="Charts">
      <div className="stat">
        <Chart {...LOOK} x={times} title="Events" series={[{ label: "per second", color: "accent", values: valuesOf("events"), area: true }]} />
      </div>
      <div className="stat" data-testid="stat-lag">
        <Chart {...LOOK} x={times} title="Lag" series={[{ label: "unread records", color: "pressed", values: valuesOf("lag"), area: true }]} />
      </div>
      <div className="stat">
        <Chart {...LOOK} x={times} title="Errors" series={[
          { label: "restarts", color: "bad", values: valuesOf("restarts") },
          { label: "affected records", color: "dim", values: valuesOf("affected"), dashed: true },
        ]} />
      </div>
    </section>
  );
}
