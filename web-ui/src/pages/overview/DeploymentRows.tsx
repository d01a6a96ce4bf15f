/** A short table of deployments, each with its worst problem. */
import type { ReactElement, ReactNode } from "react";
import type { DeploymentInfo } from "../../api/types";
import { parseFailure } from "../../format/failure";
import { Link } from "../../router";
import { Table, type TableColumn } from "../../ui/Table";
import { Status } from "../deployments/parts";

export interface DeploymentRow {
  /** Only in a list of several tenants. */
  tenant?: string;
  deployment: DeploymentInfo;
}

function labelOf({ tenant, deployment: { owner, name } }: DeploymentRow): string {
  return [tenant, owner, name].filter((part) => part != null).join(" / ");
}

export function problemOf({ failure, warnings }: DeploymentInfo): string {
  return parseFailure(failure ?? warnings?.[0] ?? "").cause;
}

const COLUMNS: TableColumn<DeploymentRow>[] = [
  { label: "Name", cell: (row) => <Link to={["deployment", row.deployment.name]} query={{ tenant: row.tenant, owner: row.deployment.owner }}>{labelOf(row)}</Link> },
  { label: "Status", cell: ({ deployment }) => <Status status={deployment.status} resting={deployment.resting} /> },
  { label: "Version", cell: ({ deployment }) => deployment.version ?? "–" },
  { label: "Problem", cell: ({ deployment }) => <span className="clamp prose">{problemOf(deployment) || <span className="noproblem">none</span>}</span> },
];

export function DeploymentRows({ label, rows, empty }: { label: string; rows: readonly DeploymentRow[]; empty?: ReactNode }): ReactElement {
  return <div className="deploymentrows"><Table label={label} columns={COLUMNS} rows={rows} rowKey={labelOf} empty={empty} /></div>;
}
