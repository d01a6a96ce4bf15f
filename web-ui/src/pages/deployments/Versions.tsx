/** The history of a named job. */
import type { ReactElement } from "react";
import type { DeploymentVersion } from "../../api/types";
import { joinArgs } from "../../format/args";
import { formatDateTime } from "../../format/times";
import { Panel } from "../../ui/parts";
import { Table, type TableColumn } from "../../ui/Table";
import { Status } from "./parts";

const COLUMNS: TableColumn<DeploymentVersion>[] = [
  { label: "Version", cell: ({ version, current }) => <span className="nowrap">{version} {current && <span className="badge tone-info">CURRENT</span>}</span> },
  { label: "Outcome", cell: ({ outcome }) => <Status status={outcome} /> },
  { label: "Deployed", cell: ({ deployedAt }) => <span className="nowrap">{deployedAt == null ? "–" : formatDateTime(deployedAt)}</span> },
  { label: "By", cell: ({ deployedBy }) => deployedBy ?? "–" },
  { label: "Upload", cell: ({ jarId, jarDeleted }) => <code className="nowrap" title={jarId}>{shortUpload(jarId)}{jarDeleted && " (deleted)"}</code> },
  { label: "Settings", cell: (version) => <code className="prose wrap-anywhere">{settings(version)}</code> },
  { label: "Notes", cell: (version) => <span className="clamp prose" title={notes(version)}>{notes(version)}</span> },
];

/** An upload's id is a digest followed by a file name. */
function shortUpload(id: string): string {
  return id.replace(/^([0-9a-f]{8})[0-9a-f-]*_/, "$1 ");
}

function settings({ env, options, args }: DeploymentVersion): string {
  const assignments = [...Object.entries(env), ...Object.entries(options)].map(([name, value]) => `${name}=${value}`);
  return [joinArgs(args), ...assignments].join("\n").trim();
}

function notes({ rollbackTo, error, unverified }: DeploymentVersion): string {
  const all = unverified.map((reason) => `Unverified: ${reason}`);
  if (error != null) all.unshift(error);
  if (rollbackTo != null) all.unshift(`Rollback to version ${rollbackTo}`);
  return all.join(". ");
}

export function Versions({ versions }: { versions: DeploymentVersion[] }): ReactElement {
  return <Panel title="Versions" flush><Table label="Versions" columns={COLUMNS} rows={versions} rowKey={({ version }) => `${version}`} /></Panel>;
}
