/** Dialogs to cancel a job, stop it with a savepoint, or take a savepoint. Each first explains what will happen. */
import { Checkbox, TextInput } from "@mantine/core";
import { useState } from "react";
import { cancelJob, stopJob, takeSavepoint } from "../../../api/operations";
import type { JobDetails } from "../../../api/types";
import { ConfirmDialog } from "../../../ui/ConfirmDialog";
import { runOperation } from "../../../ui/operation";

export interface DialogProps {
  job: JobDetails;
  opened: boolean;
  onClose: () => void;
}

export const FOLDER_HINT = "A directory that all processes can access. Defaults to your tenant's directory, which the Savepoints page lists.";

export function CancelDialog({ job, opened, onClose }: DialogProps) {
  const cancel = () => runOperation(
    { going: `Cancelling ${job.name}`, done: `${job.name} is being cancelled`, failed: `${job.name} was not cancelled` },
    () => cancelJob(job.jid),
  );
  return (
    <ConfirmDialog opened={opened} onClose={onClose} title="Cancel the job?" confirm="Cancel the job" danger onConfirm={cancel}>
      <p>All tasks of <strong>{job.name}</strong> end at once, without a savepoint. Output produced since the last
        checkpoint is not committed. Its checkpoints are deleted, unless its configuration retains them, it failed recently, or they are needed to recover some of its rows. Retained checkpoints are listed under Savepoints.</p>
      <p className="dim">To resume the job later, stop it with a savepoint instead.</p>
    </ConfirmDialog>
  );
}

export function StopDialog({ job, opened, onClose }: DialogProps) {
  const [target, setTarget] = useState("");
  const [drain, setDrain] = useState(false);
  const stop = () => runOperation(
    { going: `Stopping ${job.name} with a savepoint`, done: `${job.name} has stopped`, failed: `${job.name} was not stopped and still runs` },
    () => stopJob(job.jid, target, drain),
    (location) => `Savepoint: ${location}`,
  );
  return (
    <ConfirmDialog opened={opened} onClose={onClose} title="Stop with a savepoint?" confirm="Stop the job" danger onConfirm={stop}>
      <p><strong>{job.name}</strong> takes a savepoint, processes no more records, commits its results up to the savepoint and
        finishes. A new run can resume from the savepoint. If the savepoint fails, the job continues to run.</p>
      <TextInput label="Savepoint directory" description={FOLDER_HINT} value={target} onChange={(event) => setTarget(event.currentTarget.value)} />
      <Checkbox label="Drain: first end the sources, as if all their data had been read" checked={drain} onChange={(event) => setDrain(event.currentTarget.checked)}
        description="All windows and timers fire. Only for jobs that will not be resumed." />
    </ConfirmDialog>
  );
}

export function SavepointDialog({ job, opened, onClose }: DialogProps) {
  const [target, setTarget] = useState("");
  const take = () => runOperation(
    { going: `Taking a savepoint of ${job.name}`, done: "The savepoint is complete", failed: "No savepoint was taken" },
    () => takeSavepoint(job.jid, target),
    (location) => location,
  );
  return (
    <ConfirmDialog opened={opened} onClose={onClose} title="Take a savepoint?" confirm="Take the savepoint" onConfirm={take}>
      <p><strong>{job.name}</strong> writes all of its state into a new directory and continues to run. The savepoint is never deleted
        automatically, and you may move it.</p>
      <TextInput label="Savepoint directory" description={FOLDER_HINT} value={target} onChange={(event) => setTarget(event.currentTarget.value)} />
    </ConfirmDialog>
  );
}
