/** Dialogs that roll back, pause, resume and remove a named job. */
import { Checkbox, NativeSelect } from "@mantine/core";
import { type ReactElement, useState } from "react";
import { sendJson } from "../../api/client";
import { deploymentPath, rollBack } from "../../api/deployments";
import type { DeploymentChange, DeploymentName, DeploymentVersion } from "../../api/types";
import { href, navigate } from "../../router";
import { FormDialog } from "../../ui/FormDialog";
import { announce } from "./parts";

interface DialogProps {
  deployment: DeploymentName;
  onClose: () => void;
}

/** `targets` are the versions to choose from, newest first. */
export function RollbackDialog({ deployment, targets, onClose }: DialogProps & { targets: DeploymentVersion[] }): ReactElement {
  const [chosen, setChosen] = useState(`${targets[0]?.version}`);
  const [dropsState, setDropsState] = useState(false);
  const send = async () => announce(await rollBack(deployment, { version: Number(chosen), allowNonRestoredState: dropsState }));

  return (
    <FormDialog title={`Roll back ${deployment.name}?`} confirm="Roll back" send={send} onClose={onClose}>
      <p>The earlier code and settings continue with the current state. Output that was already written stays.</p>
      <NativeSelect label="Version" data={targets.map(({ version }) => `${version}`)} value={chosen} onChange={(event) => setChosen(event.currentTarget.value)} />
      <Checkbox label="Drop the state of operators that this version does not have" checked={dropsState} onChange={(event) => setDropsState(event.currentTarget.checked)} />
    </FormDialog>
  );
}

const CHANGES = {
  Pause: { method: "POST", route: ["pause"], effect: "The job stops, and keeps its state until you resume it." },
  Resume: { method: "POST", route: ["resume"], effect: "The job continues from its saved state." },
  Remove: { method: "DELETE", route: [], effect: "The job stops, and its name and history are deleted. Its last state stays on the Savepoints page." },
} as const;

export type Change = keyof typeof CHANGES;

export function ChangeDialog({ deployment, change, onClose }: DialogProps & { change: Change }): ReactElement {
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
