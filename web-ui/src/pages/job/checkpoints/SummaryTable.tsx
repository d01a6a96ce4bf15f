/** Distribution of the sizes and durations of completed checkpoints. */
import type { CheckpointStatistics, Spread } from "../../../api/types";
import { formatBytes, toNumber } from "../../../format/numbers";
import { formatDuration } from "../../../format/times";

const ROWS: { key: keyof CheckpointStatistics["summary"]; label: string; format: (value: number | null) => string }[] = [
  { key: "end_to_end_duration", label: "Duration", format: formatDuration },
  { key: "checkpointed_size", label: "Written", format: formatBytes },
  { key: "state_size", label: "State", format: formatBytes },
  { key: "processed_data", label: "Processed during alignment", format: formatBytes },
  { key: "persisted_data", label: "Persisted in-flight data", format: formatBytes },
];

/** Narrow pages hide columns of the class `wide`. */
const COLUMNS: { key: keyof Spread; label: string; className: string }[] = [
  { key: "min", label: "Min", className: "num wide" }, { key: "avg", label: "Mean", className: "num wide" }, { key: "p50", label: "p50", className: "num" },
  { key: "p99", label: "p99", className: "num" }, { key: "max", label: "Max", className: "num" },
];

export function SummaryTable({ summary }: { summary: CheckpointStatistics["summary"] }) {
  return (
    <div className="scroll-x" tabIndex={0} role="group" aria-label="Summary (scrollable)">
      <table className="table summary" aria-label="Completed checkpoints">
        <thead>
          <tr>
            <th scope="col">Per checkpoint</th>
            {COLUMNS.map(({ key, label, className }) => <th key={key} scope="col" className={className}>{label}</th>)}
          </tr>
        </thead>
        <tbody>
          {ROWS.map(({ key, label, format }) => (
            <tr key={key}>
              <th scope="row">{label}</th>
              {COLUMNS.map((column) => <td key={column.key} className={column.className}>{format(toNumber(summary[key]?.[column.key]))}</td>)}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
