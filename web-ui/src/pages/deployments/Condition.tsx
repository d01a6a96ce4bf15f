/** What a named job's page leads with: whether it is healthy, and otherwise what is wrong and what to do. */
import type { ReactElement } from "react";
import type { DeploymentInfo, DeploymentStatus, JobDetails } from "../../api/types";
import { ActionButton } from "../../ui/ActionButton";
import { FailureText } from "../../ui/FailureText";
import { Remedies } from "../../ui/Remedies";
import { type ActionProps, EditorLink } from "./Actions";
import { announce, whyBusy } from "./parts";
import { baseOf, deployOnto, useJobOf } from "./queries";
import { rollbackTargets } from "./versions/RollbackDialog";

const CONDITIONS: Record<DeploymentStatus, [tone: string, title: string, text: string]> = {
  running: ["ok", "Healthy.", "The job is running, and has no warnings."],
  restarting: ["warn", "Restarting.", "The job continues from its last checkpoint."],
  changing: ["info", "A change is under way.", ""],
  paused: ["mute", "Paused.", "The job keeps its state, and reads nothing until you resume it."],
  stopped: ["mute", "Stopped.", "Resume the job to continue from its saved state."],
  finished: ["info", "Finished.", "The job has read all its input."],
  failed: ["bad", "Failed.", "No job is running. Deploy a version, or resume the last one."],
  removed: ["mute", "Removed.", ""],
};

export function Condition(props: ActionProps): ReactElement {
  const { deployment, onOpen } = props;
  const { owner, status, failure, error, warnings = [], warningCodes = [] } = deployment;
  const waiting = waitingText(deployment, useJobOf(deployment).data);

  const hasWarnings = warnings.length > 0 || waiting !== null;
  const isFailureShown = failure != null && status !== "changing";
  const isSummarised = !isFailureShown && !(status === "running" && hasWarnings);

  return (
    <section className="stack condition" aria-label="Health">
      {isSummarised && <Summary deployment={deployment} />}
      {isFailureShown && <Failure {...props} failure={failure} />}
      {failure != null && status === "changing" && <div className="banner tone-warn" role="status"><FailureText text={failure} /></div>}
      {waiting !== null && <p className="banner tone-warn wrap-anywhere" role="status">{waiting}</p>}
      {warnings.map((warning, index) => (
        <div key={warning} className="banner tone-warn wrap-anywhere" role="status">
          <p>{warning}</p>
          {warningCodes[index] === "outdated-secret" && (
            <ActionButton label="Refresh secrets" least="developer" refusal={whyBusy(deployment)} onClick={() => onOpen("Refresh secrets")} />
          )}
        </div>
      ))}
      {error != null && <div className="banner tone-warn">The last change failed. <FailureText text={error} /></div>}
      {owner != null && <p className="banner tone-info">This job belongs to the jobs file of {owner}. The next <code>millrace apply</code> overrides changes made here.</p>}
    </section>
  );
}

function waitingText({ waitingFor }: DeploymentInfo, job: JobDetails | undefined): string | null {
  if (waitingFor != null) return `Waiting: ${waitingFor}`;
  if (job?.["waiting-for"] === undefined) return null;

  // Until a job runs, the reason has no subject: "needs 2 slots and has 1".
  const isStarting = job.state === "CREATED" || job.state === "RESTARTING";
  return isStarting ? `The job ${job["waiting-for"]}.` : `Waiting: ${job["waiting-for"]}`;
}

function Summary({ deployment }: { deployment: DeploymentInfo }): ReactElement {
  const [tone, title, text] = CONDITIONS[deployment.status];
  return <p className={`banner tone-${tone}`} role="status" data-testid="condition"><strong>{title}</strong> {text}</p>;
}

function Failure({ deployment, versions, failure, onOpen }: ActionProps & { failure: string }): ReactElement {
  const { jobId, remedyCodes, cleanup } = deployment;
  const base = baseOf(versions);
  const setOptions = base && (async (options: Record<string, string>) => {
    announce(await deployOnto(deployment, base, { ...base, files: [], code: base.jarId, cleanup, options: { ...base.options, ...options } }));
  });

  return (
    <div className="banner tone-bad" role="status" data-testid="last-failure">
      <FailureText text={failure} />
      {jobId != null && (
        <Remedies job={jobId} failure={failure} remedyCodes={remedyCodes} setOptions={setOptions}>
          <EditorLink label="Fix the code" deployment={deployment} base={base} />
          <ActionButton label="Deploy a fix" least="developer" onClick={() => onOpen("Deploy")} />
          {rollbackTargets(versions).length > 0 && <ActionButton label="Roll back" least="developer" onClick={() => onOpen("Roll back")} />}
        </Remedies>
      )}
    </div>
  );
}
