/** Second step of an upgrade that needs a restart: stops the job with a savepoint and runs the new code from it. */
import { TextInput } from "@mantine/core";
import { useState } from "react";
import { folder, upgradeJob } from "../../../api/operations";
import type { JobDetails, UpgradeOutcome, UpgradeRequest } from "../../../api/types";
import { href, navigate, parseHash } from "../../../router";
import { ConfirmDialog } from "../../../ui/ConfirmDialog";
import { runOperation } from "../../../ui/operation";
import { FOLDER_HINT } from "./Dialogs";

/** An upgrade request, and why it needs a restart. */
export interface Restart {
  request: UpgradeRequest;
  reason: string;
}

/** Returns the notification topic that both steps of an upgrade share. */
export function upgradeTopic(job: JobDetails): string {
  return `upgrade-${job.jid}`;
}

/** Returns the notification of a completed upgrade. If state is unverified, it is a warning, which stays until it is closed. */
export function upgradeNotice(job: JobDetails, { jobId, location, checkpointId, unverified = [] }: UpgradeOutcome) {
  const how = jobId === undefined
    ? `It took over after checkpoint ${checkpointId ?? ""}, without a restart.`
    : `As job ${jobId}, from the savepoint ${location ?? ""}`;
  if (unverified.length === 0) return how;
  return { title: `${job.name} runs the new code`, message: `Its state is unverified: ${unverified.join("; ")}. ${how}` };
}

interface RestartDialogProps {
  job: JobDetails;
  restart: Restart | null;
  onClose: () => void;
}

export function RestartDialog({ job, restart, onClose }: RestartDialogProps) {
  const [target, setTarget] = useState("");
  const run = async (request: UpgradeRequest) => {
    const targetDirectory = folder(target);
    await runOperation(
      { going: `Restarting ${job.name} with the new code`, done: `${job.name} runs the new code`, failed: `${job.name} was not upgraded`, topic: upgradeTopic(job) },
      async () => {
        const outcome = await upgradeJob(job.jid, { ...request, mayRestart: true, ...(targetDirectory === undefined ? {} : { targetDirectory }) });
        follow(job.jid, outcome);
        return outcome;
      },
      (outcome) => upgradeNotice(job, outcome),
    );
  };
  return (
    <ConfirmDialog opened={restart !== null} onClose={onClose} title="Restart with the new code?" confirm="Stop it and run the new code" danger
      onConfirm={() => restart !== null && void run(restart.request)}>
      <p>The new code cannot take over while <strong>{job.name}</strong> runs: {restart?.reason}.</p>
      <p>Instead, the job stops with a savepoint, and a new job runs the new code from it. State is kept and nothing is lost or processed
        twice; no records flow in between. If the savepoint fails, the job continues to run. If the new code completes no checkpoint, the old code resumes from the savepoint.</p>
      <TextInput label="Savepoint directory" description={FOLDER_HINT} value={target} onChange={(event) => setTarget(event.currentTarget.value)} />
    </ConfirmDialog>
  );
}

/** Opens the new job's page, unless the user has left the old job's page. */
export function follow(old: string, { jobId }: UpgradeOutcome): void {
  const [page, id] = parseHash(window.location.hash).path;
  if (jobId != null && page === "job" && id === old) navigate(href(["job", jobId]));
}
