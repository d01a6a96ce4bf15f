/** The list of the tenant's named jobs. */
import { type ReactElement, useState } from "react";
import { DEPLOYMENT_POLL_MS } from "../../api/deployments";
import { usePath } from "../../api/queries";
import { useMay } from "../../api/session";
import type { DeploymentInfo, DeploymentList } from "../../api/types";
import { parseFailure } from "../../format/failure";
import { Link } from "../../router";
import { ActionButton } from "../../ui/ActionButton";
import { Panel } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";
import { Table, type TableColumn } from "../../ui/Table";
import { usePageTitle } from "../../ui/usePageTitle";
import { Starters } from "../start/Starters";
import { NewDeploymentDialog } from "./DeployDialog";
import { Status } from "./parts";

const COLUMNS: TableColumn<DeploymentInfo>[] = [
  { label: "Name", cell: ({ name, owner }) => <Link to={["deployment", name]} query={{ owner }}>{owner == null ? name : `${owner} / ${name}`}</Link> },
  { label: "Status", cell: ({ status, resting }) => <Status status={status} resting={resting} /> },
  { label: "Version", cell: ({ version }) => version ?? "–" },
  { label: "Problem", cell: ({ failure, warnings, error }) => <span className="clamp prose">{parseFailure(failure ?? warnings?.[0] ?? error ?? "").cause}</span> },
];

export default function DeploymentsPage(): ReactElement {
  usePageTitle("Deployments");
  const found = usePath<DeploymentList>("/deployments", { pollMs: DEPLOYMENT_POLL_MS });
  const [isCreating, setCreating] = useState(false);
  const mayDeploy = useMay("developer");
  const takenNames = (found.data?.deployments ?? []).filter(({ owner }) => owner == null).map(({ name }) => name);
  const empty = <Notice title="No deployments yet">A deployment runs your code under a name, and keeps its state from one version to the next.</Notice>;

  return (
    <>
      <div className="pagehead"><h1>Deployments</h1></div>
      <div className="stack">
        <Panel title="All deployments" flush aside={<ActionButton label="New deployment" least="developer" look="primary" onClick={() => setCreating(true)} />}>
          <Shown of={found} what="Deployments">
            {({ deployments }) => <Table label="Deployments" columns={COLUMNS} rows={deployments} rowKey={({ name, owner }) => `${owner}/${name}`}
              searchText={({ name, owner, status }) => `${owner ?? ""} ${name} ${status}`} empty={empty} />}
          </Shown>
        </Panel>
        {mayDeploy && <Panel title="Start from an example"><Starters /></Panel>}
      </div>
      {isCreating && <NewDeploymentDialog takenNames={takenNames} onClose={() => setCreating(false)} />}
    </>
  );
}
