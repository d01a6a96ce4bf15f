/** The page of a named job: its status, versions, output and log, with the actions that change it. */
import { type ReactElement, useState } from "react";
import { deploy, DEPLOYMENT_POLL_MS, deploymentPath } from "../../api/deployments";
import { useJobs, usePath } from "../../api/queries";
import type { DeploymentInfo, DeploymentLog, DeploymentName, DeploymentVersion, DeploymentVersions, JobDetails } from "../../api/types";
import { formatRate } from "../../format/numbers";
import { Link } from "../../router";
import { ActionButton } from "../../ui/ActionButton";
import { FailureList } from "../../ui/FailureList";
import { FailureText } from "../../ui/FailureText";
import { FormDialog } from "../../ui/FormDialog";
import { LogLines } from "../../ui/LogView";
import { Panel, Stat } from "../../ui/parts";
import { Remedies } from "../../ui/Remedies";
import { Shown } from "../../ui/states";
import { usePageTitle } from "../../ui/usePageTitle";
import { type Change, ChangeDialog, RollbackDialog } from "./ChangeDialogs";
import { DeployDialog } from "./DeployDialog";
import { Lag } from "./Lag";
import { LatestOutput } from "./LatestOutput";
import { announce, Status } from "./parts";
import { Versions } from "./Versions";

export default function DeploymentPage(name: DeploymentName): ReactElement {
  usePageTitle(name.name);
  const info = usePath<DeploymentInfo>(deploymentPath(name), { pollMs: DEPLOYMENT_POLL_MS });
  const history = usePath<DeploymentVersions>(deploymentPath(name, "versions"), { pollMs: DEPLOYMENT_POLL_MS });

  return (
    <Shown of={info} what={`Deployment ${name.name}`}>
      {(deployment) => (
        <Shown of={history} what="Versions">
          {({ versions }) => (
            <div className="stack deployment">
              <Head deployment={deployment} versions={versions} />
              <Activity deployment={deployment} versions={versions} />
            </div>
          )}
        </Shown>
      )}
    </Shown>
  );
}

interface PartProps {
  deployment: DeploymentInfo;
  versions: DeploymentVersion[];
}

function Head({ deployment, versions }: PartProps): ReactElement {
  const { name, owner, status, jobId, failure, remedyCodes, error, warnings = [], warningCodes = [], cleanup } = deployment;
  const [open, setOpen] = useState<Change | "Deploy" | "Roll back" | "Refresh secrets" | null>(null);
  const close = () => setOpen(null);

  const base = versions.find(({ current }) => current) ?? versions[0];
  const targets = versions.filter(({ current, outcome, jarDeleted }) => !current && outcome === "succeeded" && !jarDeleted);
  const busy = status === "changing" ? "Another change is under way." : null;
  const noTarget = targets.length === 0 ? "There is no earlier version to return to." : null;
  const toggle = ["running", "restarting", "changing"].includes(status) ? "Pause" : "Resume";
  const rollBackButton = <ActionButton label="Roll back" least="developer" refusal={busy ?? noTarget} onClick={() => setOpen("Roll back")} />;

  const setOptions = base && (async (options: Record<string, string>) => {
    announce(await deploy(deployment, { ...base, code: base.jarId, cleanup, options: { ...base.options, ...options } }));
  });
  const refreshSecrets = base && (async () => {
    announce(await deploy(deployment, { ...base, code: base.jarId, cleanup, refreshesSecrets: true }));
  });

  return (
    <>
      <div className="pagehead">
        <h1 className="wrap-anywhere">{name}</h1>
        <Status status={status} resting={deployment.resting} testid="deployment-status" />
        <span className="spread" />
        <div className="row" role="group" aria-label="Actions">
          <ActionButton label="Deploy" least="developer" look="primary" refusal={busy} onClick={() => setOpen("Deploy")} />
          <ActionButton label="Preview" least="developer" refusal={busy} onClick={() => setOpen("Deploy")} />
          {rollBackButton}
          <ActionButton label={toggle} least="operator" onClick={() => setOpen(toggle)} />
          <ActionButton label="Remove" least="developer" look="danger" onClick={() => setOpen("Remove")} />
        </div>
      </div>
      {owner != null && <p className="banner tone-info">This job belongs to the jobs file of {owner}. The next <code>millrace apply</code> overrides changes made here.</p>}
      {failure != null && status === "changing" && <div className="banner tone-warn" role="status"><FailureText text={failure} /></div>}
      {failure != null && status !== "changing" && jobId != null && (
        <div className="banner tone-bad" role="status" data-testid="last-failure">
          <FailureText text={failure} />
          <Remedies job={jobId} failure={failure} remedyCodes={remedyCodes} setOptions={setOptions}>
            <ActionButton label="Deploy a fix" least="developer" onClick={() => setOpen("Deploy")} />
            {noTarget === null && rollBackButton}
          </Remedies>
        </div>
      )}
      {warnings.map((warning, index) => (
        <div key={warning} className="banner tone-warn" role="status">
          <p>{warning}</p>
          {warningCodes[index] === "outdated-secret" && (
            <ActionButton label="Refresh secrets" least="developer" refusal={busy} onClick={() => setOpen("Refresh secrets")} />
          )}
        </div>
      ))}
      {error != null && <div className="banner tone-warn">The last change failed. <FailureText text={error} /></div>}

      {open === "Deploy" && <DeployDialog deployment={deployment} base={base} onClose={close} />}
      {open === "Refresh secrets" && refreshSecrets !== undefined && (
        <FormDialog title="Refresh secrets?" confirm="Restart the job" send={refreshSecrets} onClose={close}>
          <p>The job restarts with its state, and reads the current value of each secret.</p>
        </FormDialog>
      )}
      {open === "Roll back" && <RollbackDialog deployment={deployment} targets={targets} onClose={close} />}
      {(open === "Pause" || open === "Resume" || open === "Remove") && <ChangeDialog deployment={deployment} change={open} onClose={close} />}
    </>
  );
}

function Activity({ deployment, versions }: PartProps): ReactElement {
  const { jobId, version, pendingVersion } = deployment;
  const job = usePath<JobDetails>(`/jobs/${jobId}`, { enabled: jobId != null }).data;
  const rate = useJobs().data?.jobs.find(({ jid }) => jid === jobId)?.["records-per-second"];
  const logged = usePath<DeploymentLog>(deploymentPath(deployment, "logs"), { pollMs: DEPLOYMENT_POLL_MS });

  return (
    <>
      {job?.["waiting-for"] != null && <p className="banner tone-warn" role="status">Waiting: {job["waiting-for"]}</p>}
      <dl className="stats">
        <Stat label="Version" note={pendingVersion != null && `deploying ${pendingVersion}`}>{version ?? "–"}</Stat>
        <Lag job={job} />
        <Stat label="Records in">{formatRate(rate)}</Stat>
        <Stat label="Job" note="graph, checkpoints and state">{job === undefined ? "–" : <Link to={["job", job.jid]}>{job.jid.slice(0, 8)}</Link>}</Stat>
      </dl>
      <Versions versions={versions} />
      {job !== undefined && <LatestOutput job={job} />}
      <Shown of={logged} what="The log">
        {({ log, failures }) => (
          <div className="beside">
            <Panel title="Log" flush><LogLines log={log} empty="The log of all versions appears here." /></Panel>
            <Panel title="Recent failures" flush><FailureList failures={failures} /></Panel>
          </div>
        )}
      </Shown>
    </>
  );
}
