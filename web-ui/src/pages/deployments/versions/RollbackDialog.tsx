/** Returns a named job to an earlier version, after showing what that changes. */
import { Checkbox, NativeSelect } from "@mantine/core";
import { type ReactElement, useState } from "react";
import { rollBack } from "../../../api/deployments";
import type { DeploymentVersion } from "../../../api/types";
import { href, navigate } from "../../../router";
import { FormDialog } from "../../../ui/FormDialog";
import { announce } from "../parts";
import { baseOf, checkIsLatest, type Deployed } from "../queries";
import { Difference } from "./Difference";

export function rollbackTargets(versions: DeploymentVersion[]): DeploymentVersion[] {
  return versions.filter(({ current, outcome, jarDeleted }) => !current && outcome === "succeeded" && !jarDeleted);
}

/** `version` is the one that is chosen at first, instead of the newest. */
export function RollbackDialog({ deployment, versions, version, onClose }: Deployed & { version?: number; onClose: () => void }): ReactElement {
  const targets = rollbackTargets(versions);
  const [chosen, setChosen] = useState(version ?? targets[0]?.version);
  const [dropsState, setDropsState] = useState(false);
  const current = baseOf(versions);
  const target = targets.find((candidate) => candidate.version === chosen);

  const send = async () => {
    await checkIsLatest(deployment, current);
    announce(await rollBack(deployment, { version: chosen ?? null, allowNonRestoredState: dropsState }));
    navigate(href(["deployment", deployment.name], { owner: deployment.owner }));
  };

  return (
    <FormDialog title={`Roll back ${deployment.name}?`} confirm="Roll back" size="lg" disabled={target === undefined} send={send} onClose={onClose}>
      <p>The earlier code and settings continue with the current state. Output that was already written stays.</p>
      <NativeSelect label="Version" data={targets.map((candidate) => `${candidate.version}`)} value={`${chosen}`}
        onChange={(event) => setChosen(Number(event.currentTarget.value))} />
      {current !== undefined && target !== undefined && <Difference deployment={deployment} from={current} to={target} />}
      <Checkbox label="Drop the state of operators that this version does not have" checked={dropsState} onChange={(event) => setDropsState(event.currentTarget.checked)} />
    </FormDialog>
  );
}
