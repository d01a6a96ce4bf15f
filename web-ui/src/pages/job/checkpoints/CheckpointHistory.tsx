/** Table of the newest checkpoints. The selected checkpoint expands, and stays visible after it leaves the history. */
import { useState } from "react";
import type { CheckpointEntry, JobDetails } from "../../../api/types";
import { formatBytes } from "../../../format/numbers";
import { formatDateTime, formatDuration } from "../../../format/times";
import { Icon } from "../../../ui/Icon";
import { CheckpointDetails } from "./CheckpointDetails";

const TONES: Readonly<Record<string, string>> = { COMPLETED: "ok", IN_PROGRESS: "warn", FAILED: "bad" };

/** "UNALIGNED_CHECKPOINT" → "unaligned checkpoint". */
function kindOf(checkpoint: CheckpointEntry): string {
  return (checkpoint.checkpoint_type || (checkpoint.is_savepoint ? "SAVEPOINT" : "CHECKPOINT")).replaceAll("_", " ").toLowerCase();
}

export function CheckpointHistory({ job, history }: { job: JobDetails; history: readonly CheckpointEntry[] }) {
  const [chosen, setChosen] = useState<CheckpointEntry | null>(null);
  const current = history.find((checkpoint) => checkpoint.id === chosen?.id);
  if (current !== undefined && current !== chosen) setChosen(current);
  const shown = chosen === null || current !== undefined ? history : [...history, chosen];
  return (
    <div className="scroll-x" tabIndex={0} role="group" aria-label="History (scrollable)">
      <table className="table checkpoints" aria-label="Checkpoints">
        <thead>
          <tr>
            <th scope="col">Id</th>
            <th scope="col">State</th>
            <th scope="col">Kind</th>
            <th scope="col" className="wide">Triggered</th>
            <th scope="col" className="num">Duration</th>
            <th scope="col" className="num wide">Written</th>
            <th scope="col" className="num wide">State size</th>
            <th scope="col" className="num wide">Acknowledged</th>
          </tr>
        </thead>
        <tbody>
          {shown.map((checkpoint) => (
            <Row key={checkpoint.id} job={job} checkpoint={checkpoint} chosen={chosen?.id === checkpoint.id}
              onChoose={() => setChosen(chosen?.id === checkpoint.id ? null : checkpoint)} />
          ))}
        </tbody>
      </table>
    </div>
  );
}

interface RowProps {
  job: JobDetails;
  checkpoint: CheckpointEntry;
  chosen: boolean;
  onChoose: () => void;
}

function Row({ job, checkpoint, chosen, onChoose }: RowProps) {
  return (
    <>
      <tr data-testid={`checkpoint-${checkpoint.id}`}>
        <th scope="row">
          <button type="button" className="plainbutton nowrap" aria-expanded={chosen} onClick={onChoose}>
            <Icon name={chosen ? "up" : "down"} size={12} /> {checkpoint.id}
          </button>
        </th>
        <td><span className={`badge tone-${TONES[checkpoint.status] ?? "mute"}`}>{checkpoint.status.replace("_", " ")}</span></td>
        <td>{kindOf(checkpoint)}{checkpoint.discarded === true && <span className="dim small"> · deleted</span>}</td>
        <td className="nowrap wide">{formatDateTime(checkpoint.trigger_timestamp)}</td>
        <td className="num">{formatDuration(checkpoint.end_to_end_duration)}</td>
        <td className="num wide">{formatBytes(checkpoint.checkpointed_size)}</td>
        <td className="num wide">{formatBytes(checkpoint.state_size)}</td>
        <td className="num wide">{checkpoint.num_acknowledged_subtasks} of {checkpoint.num_subtasks}</td>
      </tr>
      {chosen && (
        <tr className="unfolded">
          <td colSpan={8}><CheckpointDetails job={job} checkpoint={checkpoint} /></td>
        </tr>
      )}
    </>
  );
}
