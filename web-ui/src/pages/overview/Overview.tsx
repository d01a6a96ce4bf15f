/** The first page: the cluster's resources, its jobs and recent failures. */
import { useLocalStorage } from "@mantine/hooks";
import { useMemo } from "react";
import type { ClusterOverview, ListedJob } from "../../api/types";
import { useJobs, useOverview } from "../../api/queries";
import { useMay, useSession } from "../../api/session";
import { formatCount, formatRate } from "../../format/numbers";
import { isTerminal, rateOf } from "../../live/jobs";
import { Stat } from "../../ui/parts";
import { Shown } from "../../ui/states";
import { usePageTitle } from "../../ui/usePageTitle";
import { EXAMPLE } from "../start/example";
import { FirstSteps } from "../start/FirstSteps";
import { Failures } from "./Failures";
import { JobsTable } from "./JobsTable";
import "./overview.css";

export function Overview() {
  usePageTitle("Overview");
  const jobs = useJobs();
  return (
    <>
      <h1 className="visually-hidden">Overview</h1>
      <Shown of={jobs} what="Jobs">{(list) => <Jobs jobs={list.jobs} />}</Shown>
    </>
  );
}

function Jobs({ jobs }: { jobs: ListedJob[] }) {
  const overview = useOverview();
  const running = useMemo(() => jobs.filter((job) => !isTerminal(job.state)), [jobs]);
  const ended = useMemo(() => jobs.filter((job) => isTerminal(job.state)), [jobs]);
  const [isHidden, setHidden] = useLocalStorage({ key: `millrace-first-steps-hidden-${useSession().data?.tenant}`, defaultValue: false, getInitialValueInEffect: false });
  const isNew = useMay("developer") && !isHidden && jobs.every(({ name }) => name === EXAMPLE.job);
  return (
    <div className="stack">
      {isNew && <FirstSteps jobs={jobs} onHide={() => setHidden(true)} />}
      <Shown of={overview} what="Overview">{(found) => <Figures overview={found} running={running} />}</Shown>
      <div className="overview">
        <div className="stack">
          <JobsTable title="Running jobs" jobs={running} empty="No job is running" running testid="jobs-running" />
          <JobsTable title="Completed jobs" jobs={ended} empty="No job has ended yet" testid="jobs-completed" />
        </div>
        <Failures jobs={jobs} />
      </div>
    </div>
  );
}

interface FiguresProps {
  overview: ClusterOverview;
  running: readonly ListedJob[];
}

function Figures({ overview, running }: FiguresProps) {
  const [total, free] = [overview["slots-total"], overview["slots-available"]];
  const restarting = running.filter((job) => job.state === "RESTARTING" || job.state === "FAILING").length;
  const used = total - free;
  const rate = rateOf(running);
  // A `null` rate is not known yet. An absent rate will not arrive: the list was polled, or the server reports no
  // rates.
  const isAwaited = rate === null && running.some((job) => job.state === "RUNNING" && job["records-per-second"] === null);
  return (
    <dl className="stats" style={{ margin: 0 }}>
      <Stat label="Slots in use" testid="stat-slots" note={
        <span className="bar" style={{ marginTop: 6 }} aria-hidden="true"><span className="busy" style={{ width: `${total === 0 ? 0 : (used / total) * 100}%` }} /></span>
      }>
        {formatCount(used)} <span className="of">of {formatCount(total)}</span>
      </Stat>
      <Stat label="TaskManagers" testid="stat-taskmanagers" note={`${formatCount(free)} slots free`}>{formatCount(overview.taskmanagers)}</Stat>
      <Stat label="Records in" testid="stat-records" busy={isAwaited} note="from sources, all running jobs">
        {formatRate(rate)}
      </Stat>
      <Stat label="Running jobs" testid="stat-running" note={restarting > 0 ? `${restarting} restarting` : "none restarting"}>{formatCount(running.length)}</Stat>
      <Stat label="Finished" testid="stat-finished">{formatCount(overview["jobs-finished"])}</Stat>
      <Stat label="Canceled" testid="stat-cancelled">{formatCount(overview["jobs-cancelled"])}</Stat>
      <Stat label="Failed" testid="stat-failed">
        <span style={overview["jobs-failed"] > 0 ? { color: "var(--m-bad)" } : undefined}>{formatCount(overview["jobs-failed"])}</span>
      </Stat>
    </dl>
  );
}
