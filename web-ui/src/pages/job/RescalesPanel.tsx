/** History of a job's rescales, newest first. Only the adaptive scheduler has one. */
import { usePath } from "../../api/queries";
import type { JobDetails, RescaleDetails } from "../../api/types";
import { formatDateTime, formatDuration } from "../../format/times";
import { Panel } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";

const TONES: Record<string, string> = { COMPLETED: "ok", FAILED: "bad", IGNORED: "mute" };

export function RescalesPanel({ job }: { job: JobDetails }) {
  const adaptive = job.schedulerType === "Adaptive";
  const found = usePath<RescaleDetails[]>(`/jobs/${job.jid}/rescales/history`, { enabled: adaptive });
  if (!adaptive) {
    return (
      <Panel title="Rescales">
        <Notice title="The parallelism does not adapt to the slots">With jobmanager.scheduler=adaptive the job uses more slots when they are available, and runs with fewer if it has to.</Notice>
      </Panel>
    );
  }
  return (
    <Panel title="Rescales" flush>
      <Shown of={found} what="Rescales">
        {(rescales) => rescales.length === 0 ? <Notice title="Never rescaled" /> : (
          <div className="scroll-x" tabIndex={0} role="group" aria-label="Rescales (scrollable)">
            <table className="table" aria-label="Rescales">
              <thead><tr><th scope="col">Started</th><th scope="col">State</th><th scope="col">Cause</th><th scope="col" className="num">Duration</th></tr></thead>
              <tbody>
                {[...rescales].sort((a, b) => b.startTimestampInMillis - a.startTimestampInMillis).map((rescale) => (
                  <tr key={rescale.rescaleUuid}>
                    <th scope="row" className="nowrap">{formatDateTime(rescale.startTimestampInMillis)}</th>
                    <td><span className={`badge tone-${TONES[rescale.terminalState ?? ""] ?? "warn"}`}>{rescale.terminalState ?? "IN PROGRESS"}</span></td>
                    <td>{wordsOf(rescale.triggerCause)}{rescale.terminatedReason != null && rescale.terminatedReason !== "SUCCEEDED" ? `: ${wordsOf(rescale.terminatedReason)}` : ""}{rescale.reason != null && <div>Autoscaler: {rescale.reason}</div>}</td>
                    <td className="num">{rescale.endTimestampInMillis == null ? "–" : formatDuration(rescale.endTimestampInMillis - rescale.startTimestampInMillis)}</td>
                  </tr>
                ))}
              </tbody>
            </table>
          </div>
        )}
      </Shown>
    </Panel>
  );
}

/** "UPDATE_REQUIREMENT" → "update requirement". */
function wordsOf(name: string): string {
  return name.replaceAll("_", " ").toLowerCase();
}
