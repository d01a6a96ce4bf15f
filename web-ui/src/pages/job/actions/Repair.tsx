/** Repairs a failing job. It cannot take a savepoint, so a new job continues from its last checkpoint. */
import { type ReactElement, useState } from "react";
import { upgradeJob } from "../../../api/operations";
import type { JobDetails, UpgradeRequest } from "../../../api/types";
import { href, navigate } from "../../../router";
import { ActionButton } from "../../../ui/ActionButton";
import { ConfirmDialog } from "../../../ui/ConfirmDialog";
import { runOperation } from "../../../ui/operation";
import { follow } from "./RestartDialog";
import { EMPTY, requestOf, UpgradeFields } from "./UpgradeFields";

/** Returns a note about what could not be checked, if there is any. */
export async function repair(job: JobDetails, request: UpgradeRequest): Promise<string> {
  const outcome = await upgradeJob(job.jid, { ...request, fromCheckpoint: true });
  follow(job.jid, outcome);

  const unverified = outcome.unverified ?? [];
  return unverified.length === 0 ? "" : `Not checked beforehand: ${unverified.join("; ")}.`;
}

export function RepairButton({ job }: { job: JobDetails }): ReactElement {
  const [opened, setOpened] = useState(false);
  const [form, setForm] = useState({ ...EMPTY, bundle: job["jar-id"] ?? null });

  if (job.deployment != null) {
    const page = href(["deployment", job.deployment.name], { owner: job.deployment.owner });
    return <ActionButton label="Repair" least="developer" opensDialog={false} onClick={() => navigate(page)} />;
  }

  const words = { going: `Repairing ${job.name}`, done: `${job.name} is repaired`, failed: `${job.name} was not repaired` };
  const confirm = () => void runOperation(words, async () => await repair(job, await requestOf(form)), (note) => note);
  return (
    <>
      <ActionButton label="Repair" least="developer" onClick={() => setOpened(true)} />
      <ConfirmDialog opened={opened} onClose={() => setOpened(false)} title="Repair the job?" confirm="Repair" disabled={form.bundle === null && form.files.length === 0} onConfirm={confirm}>
        <p>A new job replaces <strong>{job.name}</strong>, and continues from its last checkpoint with this code. Without a checkpoint, it starts over.</p>
        <UpgradeFields job={job.jid} asked={opened} form={form} onChange={(part) => setForm({ ...form, ...part })} />
      </ConfirmDialog>
    </>
  );
}
