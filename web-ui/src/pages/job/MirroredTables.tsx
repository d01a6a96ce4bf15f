/** The state of each table of a mirror, with those that need attention first. Other jobs show nothing. */
import { usePath } from "../../api/queries";
import type { JobAccumulators, MirroredState } from "../../api/types";
import { formatCount } from "../../format/numbers";
import { Panel } from "../../ui/parts";

const STATES: readonly MirroredState[] = ["paused", "snapshotting", "streaming"];
const TONES: Record<MirroredState, string> = { paused: "bad", snapshotting: "info", streaming: "ok" };

export function MirroredTables({ job }: { job: string }) {
  const tables = usePath<JobAccumulators>(`/jobs/${job}/accumulators`).data?.["mirrored-tables"] ?? [];
  if (tables.length === 0) return null;

  const inState = (state: MirroredState) => tables.filter((table) => table.state === state);
  const counts = STATES.filter((state) => inState(state).length > 0).map((state) => `${formatCount(inState(state).length)} ${state}`);
  return (
    <>
      {inState("paused").length > 0 && (
        <p className="banner tone-warn" role="status">
          <span>A paused table gets no changes. Fix the cause, then run <code>millrace mirror resync NAME TABLE</code>.</span>
        </p>
      )}
      <Panel title="Mirrored tables" aside={<span className="dim">{counts.join(", ")}</span>} flush>
        <div className="mirrored-tables" tabIndex={0} role="group" aria-label="Mirrored tables (scrollable)">
          <table className="table">
            <thead><tr><th scope="col">Table</th><th scope="col">State</th><th scope="col">Details</th></tr></thead>
            <tbody>
              {STATES.flatMap(inState).map(({ name, state, detail }) => (
                <tr key={name}>
                  <th scope="row" className="nowrap">{name}</th>
                  <td><span className={`badge tone-${TONES[state]}`}>{state}</span></td>
                  <td className="wrap-anywhere">{detail}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      </Panel>
    </>
  );
}
