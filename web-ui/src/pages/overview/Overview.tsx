/** The first page: a tenant's deployments, jobs and usage. For the operator, the whole cluster comes first. */
import { useLocalStorage } from "@mantine/hooks";
import { lazy, type ReactElement, Suspense, useMemo } from "react";
import { DEPLOYMENT_POLL_MS } from "../../api/deployments";
import { useJobs, useOverview, usePath } from "../../api/queries";
import { useMay, useSession } from "../../api/session";
import { CHOSEN_TENANT } from "../../api/tenant";
import type { ClusterSummary, DeploymentList, ListedJob, QuotaList } from "../../api/types";
import { isTerminal } from "../../live/jobs";
import { Loading, Shown } from "../../ui/states";
import { usePageTitle } from "../../ui/usePageTitle";
import { EXAMPLE } from "../start/example";
import { FirstSteps } from "../start/FirstSteps";
import { OwnFailures } from "./Failures";
import { ClusterSlots, JobFigures, OwnSlots } from "./Figures";
import { JobsTable } from "./JobsTable";
import { OwnDeployments } from "./OwnDeployments";
import { Usage } from "./Usage";
import "./overview.css";

const AllTenants = lazy(() => import("./AllTenants"));
const Machines = lazy(() => import("./Machines"));

/** Every cluster has this tenant. It is that of the people who run the cluster. */
const DEFAULT_TENANT = "default";

const QUOTAS_POLL_MS = 5_000;

export function Overview(): ReactElement {
  usePageTitle("Overview");
  const jobs = useJobs();
  const session = useSession().data;
  const tenant = session?.tenant ?? DEFAULT_TENANT;
  const isOperator = session?.role === "admin" && (CHOSEN_TENANT === null || CHOSEN_TENANT === DEFAULT_TENANT);
  const summary = usePath<ClusterSummary>("/cluster/summary", { pollMs: DEPLOYMENT_POLL_MS, enabled: isOperator });

  // Without a summary, the page still shows the machines, which may be why there is none.
  const hosted = summary.data !== undefined && summary.data.tenants > 1 ? summary.data : null;
  const loading = <Loading label="Loading the cluster's summary" />;
  return (
    <>
      <h1 className="visually-hidden">Overview</h1>
      {summary.isLoading ? loading : (
        <div className="stack">
          {hosted !== null && (
            <>
              <Suspense fallback={loading}><AllTenants summary={hosted} /></Suspense>
              <h2 className="overview-heading">The tenant {tenant}</h2>
            </>
          )}
          <Shown of={jobs} what="Jobs">
            {(list) => <OwnTenant tenant={tenant} jobs={list.jobs} isBelowCluster={hosted !== null} showsMachines={isOperator && hosted === null} />}
          </Shown>
        </div>
      )}
    </>
  );
}

interface OwnTenantProps {
  tenant: string;
  jobs: ListedJob[];
  /** Whether the page already shows the cluster's slots, machines and failures. */
  isBelowCluster: boolean;
  showsMachines: boolean;
}

function OwnTenant({ tenant, jobs, isBelowCluster, showsMachines }: OwnTenantProps): ReactElement {
  const overview = useOverview().data;
  const quotas = usePath<QuotaList>("/quotas", { pollMs: QUOTAS_POLL_MS }).data?.quotas ?? [];
  const deployments = usePath<DeploymentList>("/deployments", { pollMs: DEPLOYMENT_POLL_MS }).data?.deployments ?? [];
  const running = useMemo(() => jobs.filter((job) => !isTerminal(job.state)), [jobs]);
  const ended = useMemo(() => jobs.filter((job) => isTerminal(job.state)), [jobs]);

  const [isHidden, setHidden] = useLocalStorage({ key: `millrace-first-steps-hidden-${tenant}`, defaultValue: false, getInitialValueInEffect: false });
  const isNew = useMay("developer") && !isBelowCluster && !isHidden && jobs.every(({ name }) => name === EXAMPLE.job);

  // Free slots of the cluster would promise more than a quota allows, and tell a customer about other tenants.
  const slots = quotas.find(({ quota }) => quota === "slots");
  const showsClusterSlots = tenant === DEFAULT_TENANT && !isBelowCluster && slots?.limit == null;
  return (
    <>
      {isNew && <FirstSteps jobs={jobs} onHide={() => setHidden(true)} />}
      <dl className="stats" style={{ margin: 0 }}>
        {showsClusterSlots && overview !== undefined ? <ClusterSlots overview={overview} /> : <OwnSlots quota={slots} />}
        <JobFigures jobs={jobs} running={running} />
      </dl>
      <div className="overview">
        <div className="stack">
          {deployments.length > 0 && <OwnDeployments deployments={deployments} />}
          <JobsTable title="Running jobs" jobs={running} empty={isBelowCluster ? "This tenant runs no job" : "No job is running"} running testid="jobs-running" />
          <JobsTable title="Completed jobs" jobs={ended} empty="No job has ended yet" testid="jobs-completed" />
        </div>
        <div className="stack">
          {!isBelowCluster && <OwnFailures jobs={jobs} />}
          <Usage tenant={tenant} quotas={quotas} />
          {showsMachines && <Suspense><Machines /></Suspense>}
        </div>
      </div>
    </>
  );
}
