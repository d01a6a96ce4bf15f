/** The health of the cluster's processes, those with a problem first. */
import type { ReactElement } from "react";
import { useMembers, useTaskManagers } from "../../api/queries";
import type { ProcessHealth } from "../../api/types";
import { plural } from "../../format/numbers";
import { Link } from "../../router";
import { HealthBadge } from "../../ui/Health";
import { Panel } from "../../ui/parts";
import { Shown } from "../../ui/states";

const SHOWN_MAX = 12;

interface Process {
  name: string;
  page: string[];
  note: string;
  isReachable: boolean;
  health: ProcessHealth | null | undefined;
}

function hasProblem({ isReachable, health }: Process): boolean {
  return !isReachable || (health?.problems.length ?? 0) > 0;
}

export default function Machines(): ReactElement {
  const group = useMembers();
  const taskManagers = useTaskManagers().data?.taskmanagers ?? [];

  const processes: Process[] = [];
  for (const { id, reachable, health } of group.data?.members ?? []) {
    const note = id === group.data?.leader ? "leader" : "";
    processes.push({ name: `JobManager ${id}`, page: ["jobmanagers"], note, isReachable: reachable !== false, health });
  }
  for (const { id, slotsNumber, freeSlots, health } of taskManagers) {
    const note = `${slotsNumber - freeSlots} of ${plural(slotsNumber, "slot")}`;
    processes.push({ name: id, page: ["taskmanager", id], note, isReachable: true, health });
  }

  const shown = [...processes.filter(hasProblem), ...processes.filter((process) => !hasProblem(process))].slice(0, SHOWN_MAX);
  const omitted = processes.length - shown.length;
  return (
    <Panel title="Machines" flush testid="machines" aside={omitted > 0 && <Link to={["taskmanagers"]} className="small">{omitted} more</Link>}>
      <Shown of={group} what="Machines">
        {() => <ul className="machines">{shown.map((process) => <Row key={process.page.join("/") + process.name} {...process} />)}</ul>}
      </Shown>
    </Panel>
  );
}

function Row({ name, page, note, isReachable, health }: Process): ReactElement {
  return (
    <li>
      <div>
        <Link to={page} className="ellipsis" title={name}>{name}</Link>
        <span className="dim small nowrap">{note}</span>
        {isReachable ? <HealthBadge health={health} /> : <span className="badge tone-bad">NOT REACHED</span>}
      </div>
      {health != null && health.problems.length > 0 && <p className="clamp small dim wrap-anywhere">{health.problems.join(". ")}</p>}
    </li>
  );
}
