/** The history of a named job. */
import type { ReactElement } from "react";
import type { DeploymentVersion } from "../../../api/types";
import { joinArgs } from "../../../format/args";
import { formatDateTime } from "../../../format/times";
import { Link } from "../../../router";
import { Panel } from "../../../ui/parts";
import { Table, type TableColumn } from "../../../ui/Table";
import { Status } from "../parts";
import type { Deployed } from "../queries";

const COLUMNS: TableColumn<DeploymentVersion>[] = [
  { label: "Outcome", cell: ({ outcome }) => <Status status={outcome} /> },
  { label: "Deployed", cell: ({ deployedAt }) => <span className="nowrap">{deployedAt == null ? "–" : formatDateTime(deployedAt)}</span> },
  { label: "By", cell: ({ deployedBy }) => deployedBy ?? "–" },
  { label: "Upload", cell: ({ jarId, jarDeleted }) => <code className="nowrap" title={jarId}>{shortUpload(jarId)}{jarDeleted && " (deleted)"}</code> },
  { label: "Settings", cell: (version) => <code className="clamp prose">{settings(version)}</code> },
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
  const all = unverified.map((reason) => `Not checked beforehand: ${reason}`);
  if (error != null) all.unshift(error);
  if (rollbackTo != null) all.unshift(`Rollback to version ${rollbackTo}`);
  return all.join(". ");
}

export function Versions({ deployment: { name, owner }, versions }: Deployed): ReactElement {
  const link = ({ version, current }: DeploymentVersion) => (
    <span className="nowrap">
      <Link to={["deployment", name, "version", `${version}`]} query={{ owner }}>Version {version}</Link> {current && <span className="badge tone-info">CURRENT</span>}
    </span>
  );
  const columns = [{ label: "Version", cell: link }, ...COLUMNS];
  return <Panel title="Versions" flush><Table label="Versions" columns={columns} rows={versions} rowKey={({ version }) => `${version}`} /></Panel>;
}
