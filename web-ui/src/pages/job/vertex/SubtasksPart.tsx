/** Subtasks of a vertex, each with its state, TaskManager and attempts. */
import { useState } from "react";
import { usePath } from "../../../api/queries";
import type { SubtaskDetails, SubtaskAttempts, VertexDetails } from "../../../api/types";
import { formatBytes, formatCount, formatShort, plural } from "../../../format/numbers";
import { formatDateTime, formatDuration } from "../../../format/times";
import { Link } from "../../../router";
import { KeyValues, StateBadge } from "../../../ui/parts";
import { Shown } from "../../../ui/states";
import { type Column, VirtualTable } from "../../../ui/VirtualTable";
import { type PartProps, vertexPath } from "./path";

export function SubtasksPart(props: PartProps) {
  const details = usePath<VertexDetails>(vertexPath(props));
  const [chosen, setChosen] = useState<number | null>(null);
  const columns: Column<SubtaskDetails>[] = [
    { key: "index", label: "#", cell: (task) => <button type="button" className="plainbutton" aria-expanded={chosen === task.subtask} aria-label={`Subtask ${task.subtask}`} onClick={() => setChosen(chosen === task.subtask ? null : task.subtask)}>{task.subtask}</button> },
    { key: "state", label: "State", cell: (task) => <StateBadge state={task.status} /> },
    { key: "attempt", label: "Attempt", numeric: true, cell: (task) => task.attempt },
    { key: "in", label: "Records in", numeric: true, cell: (task) => formatShort(task.metrics["read-records"]) },
    { key: "out", label: "Records out", numeric: true, cell: (task) => formatShort(task.metrics["write-records"]) },
    { key: "duration", label: "Duration", numeric: true, cell: (task) => formatDuration(task.duration) },
  ];
  return (
    <Shown of={details} what="Subtasks">
      {(found) => (
        <div className="stack">
          <p className="dim small partline">{plural(found.subtasks.length, "subtask")}; select one to see its attempts.</p>
          <VirtualTable label="Subtasks" className="subtasks" columns={columns} rows={found.subtasks} rowKey={(task) => String(task.subtask)} rowHeight={36} rowsMax={12} />
          {chosen !== null && found.subtasks[chosen] !== undefined && <OneSubtask {...props} task={found.subtasks[chosen]} />}
        </div>
      )}
    </Shown>
  );
}

function OneSubtask({ task, ...props }: PartProps & { task: SubtaskDetails }) {
  const spent = Object.entries(task["status-duration"] ?? {}).filter(([, ms]) => (ms ?? 0) > 0);
  return (
    <div className="stack part">
      <h3>Subtask {task.subtask}</h3>
      <KeyValues entries={[
        ["TaskManager", <Link key="tm" to={["taskmanager", task["taskmanager-id"]]}>{task["taskmanager-id"]}</Link>],
        ["Endpoint", task.endpoint],
        ["Started", formatDateTime(task["start-time"])],
        ["Read", `${formatCount(task.metrics["read-records"])} records, ${formatBytes(task.metrics["read-bytes"])}`],
        ["Written", `${formatCount(task.metrics["write-records"])} records, ${formatBytes(task.metrics["write-bytes"])}`],
        ["Time in states", spent.map(([state, ms]) => `${state.toLowerCase()} ${formatDuration(ms)}`).join(", ")],
      ]} />
      <Attempts {...props} task={task} />
    </div>
  );
}

/** All attempts that the cluster remembers, the newest first. */
function Attempts({ task, ...props }: PartProps & { task: SubtaskDetails }) {
  const found = usePath<SubtaskAttempts>(vertexPath(props, `/subtasks/${task.subtask}/attempts`));
  return (
    <Shown of={found} what="Attempts">
      {({ attempts }) => (
        <div className="scroll-x" tabIndex={0} role="group" aria-label="Attempts (scrollable)">
          <table className="table" aria-label="Attempts">
            <thead><tr><th scope="col">Attempt</th><th scope="col">State</th><th scope="col">TaskManager</th><th scope="col" className="num">Duration</th></tr></thead>
            <tbody>
              {attempts.map((attempt) => (
                <tr key={attempt.attempt}>
                  <th scope="row">{attempt.attempt}</th>
                  <td><StateBadge state={attempt.status} /></td>
                  <td className="wrap-anywhere">{attempt["taskmanager-id"]}</td>
                  <td className="num">{formatDuration(attempt.duration)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </Shown>
  );
}
