/** The page of a named job: its health, traffic, versions and log, with the actions that change it. */
import { type ReactElement, useEffect, useEffectEvent, useRef, useState } from "react";
import { useJobs, useRefresh } from "../../api/queries";
import type { DeploymentName } from "../../api/types";
import { formatAgo } from "../../format/times";
import { Link } from "../../router";
import { Shown } from "../../ui/states";
import { useNow } from "../../ui/useNow";
import { usePageTitle } from "../../ui/usePageTitle";
import { type Action, ActionDialog, Actions } from "./Actions";
import { Charts } from "./activity/Charts";
import { LogAndFailures } from "./activity/LogAndFailures";
import { Traffic } from "./activity/Traffic";
import { Condition } from "./Condition";
import { Status } from "./parts";
import { type Deployed, useDeployed, useJobOf } from "./queries";
import { Versions } from "./versions/Versions";
import "./deployments.css";

export default function DeploymentPage(name: DeploymentName): ReactElement {
  usePageTitle(name.name);
  return <Shown of={useDeployed(name)} what={`Deployment ${name.name}`}>{(deployed) => <Deployment {...deployed} />}</Shown>;
}

function Deployment(deployed: Deployed): ReactElement {
  const { deployment } = deployed;
  const [action, setAction] = useState<Action | null>(null);
  const job = useJobOf(deployment).data;
  useRefreshWithJob(deployment.jobId);

  return (
    <div className="stack deployment">
      <div className="pagehead">
        <h1 className="wrap-anywhere">{deployment.name}</h1>
        <Status status={deployment.status} resting={deployment.resting} testid="deployment-status" />
        <Facts {...deployed} />
        <span className="spread" />
        <Actions {...deployed} onOpen={setAction} />
      </div>
      <Condition {...deployed} onOpen={setAction} />
      {job !== undefined && <Charts deployment={deployment} job={job} />}
      {job !== undefined && <Traffic job={job} />}
      <Versions {...deployed} />
      <LogAndFailures {...deployed} />
      {action !== null && <ActionDialog {...deployed} action={action} onClose={() => setAction(null)} />}
    </div>
  );
}

function Facts({ deployment: { jobId, pendingVersion }, versions }: Deployed): ReactElement {
  const now = useNow();
  const current = versions.find((version) => version.current);

  return (
    <p className="row dim small">
      {current !== undefined && <span>Version {current.version}{current.deployedAt != null && `, deployed ${formatAgo(current.deployedAt, now)}`}</span>}
      {pendingVersion != null && <span>Deploying version {pendingVersion}</span>}
      {jobId != null && <Link to={["job", jobId]}>Graph, checkpoints and state</Link>}
    </p>
  );
}

/** A named job is polled rarely, but events tell at once when its job fails or recovers. */
function useRefreshWithJob(jobId: string | null | undefined): void {
  const state = useJobs().data?.jobs.find(({ jid }) => jid === jobId)?.state;
  const refresh = useEffectEvent(useRefresh());
  const known = useRef(state);

  useEffect(() => {
    if (known.current !== undefined && known.current !== state) void refresh();
    known.current = state;
  }, [state]);
}
