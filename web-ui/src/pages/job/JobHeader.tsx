/** Summary of a job: name, state, times and tasks, with its actions. */
import { CopyButton } from "@mantine/core";
import { usePath } from "../../api/queries";
import type { ExceptionEntry, JobAccumulators, JobDetails } from "../../api/types";
import { formatBytes, formatCount, plural, toNumber } from "../../format/numbers";
import { elapsed, formatDateTime, formatDuration } from "../../format/times";
import { isTerminal, shownState } from "../../live/jobs";
import { Link } from "../../router";
import { JobWarnings } from "../../ui/DataWarnings";
import { StateBadge } from "../../ui/parts";
import { useNow } from "../../ui/useNow";
import { Actions } from "./actions/Actions";
import { LastFailure } from "./LastFailure";
import { MirroredTables } from "./MirroredTables";

interface JobHeaderProps {
  job: JobDetails;
  /** Newest first; the header shows the newest. */
  failures: readonly ExceptionEntry[];
  isFailureListed: boolean;
}

export function JobHeader({ job, failures, isFailureListed }: JobHeaderProps) {
  const now = useNow();
  const tasks = job.vertices.reduce((sum, vertex) => sum + vertex.parallelism, 0);
  const running = job.vertices.reduce((sum, vertex) => sum + (vertex.tasks.RUNNING ?? 0), 0);
  return (
    <div className="jobhead">
      <div className="pagehead">
        <h1 className="wrap-anywhere">{job.name}</h1>
        <StateBadge state={shownState(job)} testid="job-state" />
        <span className="spread" />
        <Actions job={job} />
      </div>
      <dl className="jobfacts">
        <Fact label="Id">
          <CopyButton value={job.jid}>
            {({ copied, copy }) => (
              <button type="button" className="plainbutton mono" onClick={copy} title="Copy the id">{copied ? "copied" : job.jid}</button>
            )}
          </CopyButton>
        </Fact>
        {job.deployment != null && <Fact label="Deployment"><Link to={["deployment", job.deployment.name]} query={{ owner: job.deployment.owner }}>{job.deployment.name}</Link></Fact>}
        <Fact label="Started">{formatDateTime(job["start-time"])}</Fact>
        {job["end-time"] > 0 && <Fact label="Ended">{formatDateTime(job["end-time"])}</Fact>}
        <Fact label="Duration">{formatDuration(elapsed(job["start-time"], job["end-time"], now))}</Fact>
        <Fact label="Tasks">{isTerminal(job.state) ? formatCount(tasks) : `${running} of ${tasks} running`}</Fact>
        <Fact label="Scheduler">{job.schedulerType.toLowerCase()}</Fact>
        {job.state === "RUNNING" && <DatabaseFacts job={job.jid} />}
      </dl>
      {job["waiting-for"] !== undefined && <p className="banner tone-warn" role="status">Waiting: {job["waiting-for"]}</p>}
      <JobWarnings job={job.jid} />
      <LastFailure job={job} failures={failures} isListed={isFailureListed} />
      {job.state === "RUNNING" && <MirroredTables job={job.jid} />}
    </div>
  );
}

/** Shows how far the job's sources of database changes have come. */
function DatabaseFacts({ job }: { job: string }) {
  const reported = usePath<JobAccumulators>(`/jobs/${job}/accumulators`).data;
  const found = reported?.["user-task-accumulators"];
  const gauge = (name: string) => toNumber(found?.find((one) => one.name === name)?.value);
  const tables = gauge("tablesToCopy");
  if (tables === null) return null;
  const rows = gauge("snapshotRows") ?? 0;
  const estimate = Math.max(rows, gauge("snapshotRowsEstimate") ?? 0);
  const leftOut = gauge("tablesLeftOut") ?? 0;
  return (
    <>
      {tables > 0 && <Fact label="Copying">{formatCount(rows)} of about {formatCount(estimate)} rows, {plural(tables, "table")} to go</Fact>}
      <Fact label="Replication lag">{formatDuration(gauge("currentFetchEventTimeLag"))}</Fact>
      <Fact label="Retained WAL">{formatBytes(gauge("slotRetainedBytes"))}</Fact>
      {leftOut > 0 && reported?.["mirrored-tables"] === undefined && <Fact label="Not mirrored">{plural(leftOut, "table")}; see the log for the reason</Fact>}
    </>
  );
}

function Fact({ label, children }: { label: string; children: React.ReactNode }) {
  return (
    <div>
      <dt>{label}</dt>
      <dd>{children}</dd>
    </div>
  );
}
