/**
 * Dialog that upgrades a running job to an uploaded bundle or a local file. The first request does not allow a restart:
 * if the code cannot be replaced while the job runs, nothing changes, and a second dialog gives the reason and offers
 * the restart.
 */
import { useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { keys } from "../../../api/keys";
import { upgradeJob } from "../../../api/operations";
import type { UpgradeOutcome } from "../../../api/types";
import { ConfirmDialog } from "../../../ui/ConfirmDialog";
import { runOperation } from "../../../ui/operation";
import type { DialogProps } from "./Dialogs";
import { type Restart, RestartDialog, upgradeNotice, upgradeTopic } from "./RestartDialog";
import { EMPTY, requestOf, UpgradeFields } from "./UpgradeFields";

export function UpgradeDialog({ job, opened, onClose }: DialogProps) {
  const client = useQueryClient();
  const [form, setForm] = useState(EMPTY);
  const [restart, setRestart] = useState<Restart | null>(null);
  const upgrade = () => runOperation(
    { going: `Upgrading ${job.name}`, done: `${job.name} runs the new code`, failed: `${job.name} was not upgraded`, topic: upgradeTopic(job) },
    async () => {
      const request = await requestOf(form);
      if (form.files.length > 0) await client.invalidateQueries({ queryKey: keys.bundles });
      const outcome = await upgradeJob(job.jid, request);
      void client.invalidateQueries({ queryKey: keys.path(`/jobs/${job.jid}/config`) });
      if (outcome.mode !== "barrier") setRestart({ request, reason: reasonOf(outcome) });
      return outcome;
    },
    (outcome) => outcome.mode === "barrier"
      ? upgradeNotice(job, outcome)
      : { title: `${job.name} is not upgraded yet`, message: `It still runs its old code. The new code requires a restart: ${reasonOf(outcome)}.` },
  );
  return (
    <>
      <ConfirmDialog opened={opened} onClose={onClose} title="Upgrade the job?" confirm="Upgrade" disabled={form.bundle === null && form.files.length === 0} onConfirm={() => void upgrade()}>
        <p>The new code is planned and tested first; if it is rejected, the job is not affected. If it can take over
          while <strong>{job.name}</strong> runs, it does so at a checkpoint: state is kept, each record is processed by one version, and
          no task restarts. If it requires a restart, nothing changes until you confirm.</p>
        <UpgradeFields job={job.jid} asked={opened} form={form} onChange={(part) => setForm((before) => ({ ...before, ...part }))} />
      </ConfirmDialog>
      <RestartDialog job={job} restart={restart} onClose={() => setRestart(null)} />
    </>
  );
}

function reasonOf({ reason }: UpgradeOutcome): string {
  return reason ?? "the cluster does not say why";
}
