/** The dialog that pauses, resumes or removes a named job. */
import type { ReactElement } from "react";
import { sendJson } from "../../api/client";
import { deploymentPath } from "../../api/deployments";
import type { DeploymentChange, DeploymentName } from "../../api/types";
import { href, navigate } from "../../router";
import { FormDialog } from "../../ui/FormDialog";
import { announce } from "./parts";

interface DialogProps {
  deployment: DeploymentName;
  change: Change;
  onClose: () => void;
}

const CHANGES = {
  Pause: { method: "POST", route: ["pause"], effect: "The job stops, and keeps its state until you resume it." },
  Resume: { method: "POST", route: ["resume"], effect: "The job continues from its saved state." },
  Remove: { method: "DELETE", route: [], effect: "The job stops, and its name and history are deleted. Its last state stays on the Savepoints page." },
} as const;

export type Change = keyof typeof CHANGES;

export function ChangeDialog({ deployment, change, onClose }: DialogProps): ReactElement {
  const { method, route, effect } = CHANGES[change];
  const send = async () => {
    announce(await sendJson<DeploymentChange>(method, deploymentPath(deployment, ...route)));
    if (change === "Remove") navigate(href(["deployments"]));
  };

  return (
    <FormDialog title={`${change} ${deployment.name}?`} confirm={change} danger={change === "Remove"} send={send} onClose={onClose}>
      <p>{effect}</p>
    </FormDialog>
  );
}
