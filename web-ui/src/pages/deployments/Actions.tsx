/** The buttons that change a named job, and their dialogs. */
import { Button } from "@mantine/core";
import type { ReactElement } from "react";
import type { DeploymentName, DeploymentVersion } from "../../api/types";
import { href } from "../../router";
import { ActionButton } from "../../ui/ActionButton";
import { FormDialog } from "../../ui/FormDialog";
import { type Change, ChangeDialog } from "./ChangeDialog";
import { DeployDialog } from "./DeployDialog";
import { announce, whyBusy } from "./parts";
import { baseOf, type Deployed, deployOnto, isEditable, useCode } from "./queries";
import { RollbackDialog, rollbackTargets } from "./versions/RollbackDialog";

export type Action = Change | "Deploy" | "Roll back" | "Refresh secrets";

export interface ActionProps extends Deployed {
  onOpen: (action: Action) => void;
}

export function Actions({ deployment, versions, onOpen }: ActionProps): ReactElement {
  const busy = whyBusy(deployment);
  const noTarget = rollbackTargets(versions).length === 0 ? "There is no earlier version to return to." : null;
  const toggle = ["running", "restarting", "changing"].includes(deployment.status) ? "Pause" : "Resume";
  const hasEditor = isEditable(useCode(deployment, baseOf(versions)).data);

  return (
    <div className="row" role="group" aria-label="Actions">
      <EditorLink label="Edit the code" deployment={deployment} base={baseOf(versions)} />
      <ActionButton label="Deploy" least="developer" look={hasEditor ? "plain" : "primary"} refusal={busy} onClick={() => onOpen("Deploy")} />
      <ActionButton label="Preview" least="developer" refusal={busy} onClick={() => onOpen("Deploy")} />
      <ActionButton label="Roll back" least="developer" refusal={busy ?? noTarget} onClick={() => onOpen("Roll back")} />
      <ActionButton label={toggle} least="operator" onClick={() => onOpen(toggle)} />
      <ActionButton label="Remove" least="developer" look="danger" onClick={() => onOpen("Remove")} />
    </div>
  );
}

/** Shows nothing unless the user may deploy, and the version has a file to edit. */
export function EditorLink({ label, deployment, base }: { label: string; deployment: DeploymentName; base: DeploymentVersion | undefined }): ReactElement | null {
  if (!isEditable(useCode(deployment, base).data)) return null;
  return <Button component="a" href={href(["deployment", deployment.name, "edit"], { owner: deployment.owner })}>{label}</Button>;
}

export function ActionDialog({ action, deployment, versions, onClose }: Deployed & { action: Action; onClose: () => void }): ReactElement | null {
  const base = baseOf(versions);
  if (action === "Deploy") return <DeployDialog deployment={deployment} base={base} onClose={onClose} />;
  if (action === "Roll back") return <RollbackDialog deployment={deployment} versions={versions} onClose={onClose} />;
  if (action !== "Refresh secrets") return <ChangeDialog deployment={deployment} change={action} onClose={onClose} />;
  if (base === undefined) return null;

  const version = { ...base, files: [], code: base.jarId, cleanup: deployment.cleanup, refreshesSecrets: true };
  const refresh = async () => announce(await deployOnto(deployment, base, version));
  return (
    <FormDialog title="Refresh secrets?" confirm="Restart the job" send={refresh} onClose={onClose}>
      <p>The job restarts with its state, and reads the current value of each secret.</p>
    </FormDialog>
  );
}
