/** The row of figures on the first page. */
import type { ReactElement } from "react";
import type { ClusterOverview, ListedJob, QuotaUse } from "../../api/types";
import { formatCount, formatRate } from "../../format/numbers";
import { rateOf, shownState } from "../../live/jobs";
import { Stat } from "../../ui/parts";

function Slots({ label, used, total }: { label: string; used: number; total: number }): ReactElement {
  const share = total === 0 ? 0 : Math.min(1, used / total);
  const bar = <span className="bar" style={{ marginTop: 6 }} aria-hidden="true"><span className="busy" style={{ width: `${share * 100}%` }} /></span>;
  return <Stat label={label} testid="stat-slots" note={bar}>{formatCount(used)} <span className="of">of {formatCount(total)}</span></Stat>;
}

/** The slots of all tenants. Only those who run the cluster see them. */
export function ClusterSlots({ overview }: { overview: ClusterOverview }): ReactElement {
  const total = overview["slots-total"];
  const free = overview["slots-available"];
  return (
    <>
      <Slots label="Slots in use" used={total - free} total={total} />
      <Stat label="TaskManagers" testid="stat-taskmanagers" note={`${formatCount(free)} slots free`}>{formatCount(overview.taskmanagers)}</Stat>
    </>
  );
}

export function OwnSlots({ quota }: { quota: QuotaUse | undefined }): ReactElement {
  if (quota?.limit == null) return <Stat label="Slots in use" testid="stat-slots" note="by your jobs">{formatCount(quota?.used)}</Stat>;
  return <Slots label="Slots of your quota" used={quota.used ?? 0} total={quota.limit} />;
}

export function JobFigures({ jobs, running }: { jobs: readonly ListedJob[]; running: readonly ListedJob[] }): ReactElement {
  const countOf = (state: ReturnType<typeof shownState>) => jobs.filter((job) => shownState(job) === state).length;
  const restarting = countOf("RESTARTING") + countOf("FAILING");
  const failed = countOf("FAILED");

  const rate = rateOf(running);
  // A `null` rate is not known yet. An absent rate will not arrive: the list was polled, or the server reports no
  // rates.
  const isAwaited = rate === null && running.some((job) => job.state === "RUNNING" && job["records-per-second"] === null);
  return (
    <>
      <Stat label="Records in" testid="stat-records" busy={isAwaited} note="from sources, all running jobs">{formatRate(rate)}</Stat>
      <Stat label="Running jobs" testid="stat-running" note={restarting > 0 ? `${restarting} restarting` : "none restarting"}>{formatCount(running.length)}</Stat>
      <Stat label="Finished" testid="stat-finished">{formatCount(countOf("FINISHED"))}</Stat>
      <Stat label="Canceled" testid="stat-cancelled">{formatCount(countOf("CANCELED") + countOf("ENDED"))}</Stat>
      <Stat label="Failed" testid="stat-failed">
        <span style={failed > 0 ? { color: "var(--m-bad)" } : undefined}>{formatCount(failed)}</span>
      </Stat>
    </>
  );
}
