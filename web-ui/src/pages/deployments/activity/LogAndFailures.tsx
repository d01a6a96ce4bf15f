/** The log of all of a named job's versions, and their failures. Those of a replaced version are not shown as a problem. */
import type { ReactElement } from "react";
import { DEPLOYMENT_POLL_MS, deploymentPath } from "../../../api/deployments";
import { usePath } from "../../../api/queries";
import type { DeploymentLog, DeploymentVersion, JobFailure } from "../../../api/types";
import { plural } from "../../../format/numbers";
import { FailureList } from "../../../ui/FailureList";
import { LogLines } from "../../../ui/LogView";
import { Panel } from "../../../ui/parts";
import { Notice, Shown } from "../../../ui/states";
import type { Deployed } from "../queries";

/** A job that is upgraded in place runs several versions. A job that is replaced may still fail after the request. */
function isOfOtherVersion({ jid, timestamp }: JobFailure, { jobIds, deployedAt }: DeploymentVersion): boolean {
  return !jobIds.includes(jid) || timestamp < (deployedAt ?? 0);
}

export function LogAndFailures({ deployment, versions }: Deployed): ReactElement {
  const logged = usePath<DeploymentLog>(deploymentPath(deployment, "logs"), { pollMs: DEPLOYMENT_POLL_MS });
  const current = versions.find((version) => version.current);

  return (
    <Shown of={logged} what="The log">
      {({ log, failures }) => {
        const past = failures.filter((failure) => current !== undefined && isOfOtherVersion(failure, current));
        const present = failures.filter((failure) => !past.includes(failure));
        return (
          <div className="beside">
            <Panel title="Log" flush><LogLines log={log} empty="The log of all versions appears here." /></Panel>
            <Panel title="Recent failures" flush>
              {present.length === 0 && current !== undefined ? <Notice title={`None in version ${current.version}`} /> : <FailureList failures={present} />}
              {past.length > 0 && (
                <details className="pastfailures">
                  <summary className="small partline">{plural(past.length, "failure")} of other versions</summary>
                  <FailureList failures={past} />
                </details>
              )}
            </Panel>
          </div>
        );
      }}
    </Shown>
  );
}
