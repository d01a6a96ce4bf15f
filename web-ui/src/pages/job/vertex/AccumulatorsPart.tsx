/** User-defined accumulators of a vertex's operators. */
import { usePath } from "../../../api/queries";
import type { SubtasksAccumulators, VertexAccumulators } from "../../../api/types";
import { Notice, Shown } from "../../../ui/states";
import { type PartProps, vertexPath } from "./path";

export function AccumulatorsPart(props: PartProps) {
  const whole = usePath<VertexAccumulators>(vertexPath(props, "/accumulators"));
  const each = usePath<SubtasksAccumulators>(vertexPath(props, "/subtasks/accumulators"));
  return (
    <Shown of={whole} what="Accumulators">
      {({ "user-accumulators": found }) => found.length === 0
        ? <Notice title="No accumulators">The operators of this vertex do not define any.</Notice>
        : (
          <div className="scroll-x" tabIndex={0} role="group" aria-label="Accumulators (scrollable)">
            <table className="table" aria-label="Accumulators">
              <thead><tr><th scope="col">Name</th><th scope="col">Type</th><th scope="col">Value</th><th scope="col">By subtask</th></tr></thead>
              <tbody>
                {found.map(({ name, type, value }) => (
                  <tr key={`${name} ${type}`}>
                    <th scope="row">{name}</th>
                    <td className="dim">{type}</td>
                    <td className="wrap-anywhere" style={{ minWidth: "9ch" }}>{value}</td>
                    <td className="dim wrap-anywhere">{bySubtask(each.data, name, type)}</td>
                  </tr>
                ))}
              </tbody>
            </table>
          </div>
        )}
    </Shown>
  );
}

function bySubtask(each: SubtasksAccumulators | undefined, name: string, type: string): string {
  const values = each?.subtasks.flatMap((task) => task["user-accumulators"].filter((one) => one.name === name && one.type === type).map((one) => one.value));
  return values === undefined || values.length === 0 ? "–" : values.join(", ");
}
