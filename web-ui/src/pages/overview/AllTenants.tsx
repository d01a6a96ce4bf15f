/** The top of the operator's first page: the health and the load of all tenants, and of the machines. */
import type { ReactElement } from "react";
import { useOverview } from "../../api/queries";
import type { ClusterSummary, TenantLoad } from "../../api/types";
import { formatMetered } from "../../format/amounts";
import { formatCount, plural } from "../../format/numbers";
import { Link } from "../../router";
import { Panel, Stat } from "../../ui/parts";
import { Notice } from "../../ui/states";
import { Table, type TableColumn } from "../../ui/Table";
import { processorSeconds } from "./days";
import { DeploymentRows } from "./DeploymentRows";
import { AllFailures } from "./Failures";
import { ClusterSlots } from "./Figures";
import Machines from "./Machines";

const LOADS: TableColumn<TenantLoad>[] = [
  { label: "Tenant", cell: ({ tenant }) => <Link to={["account", "usage"]} query={{ tenant }}>{tenant}</Link> },
  { label: "CPU, s", numeric: true, cell: ({ used }) => formatMetered(processorSeconds(used)) },
  { label: "Running jobs", numeric: true, cell: ({ jobs }) => formatCount(jobs) },
  { label: "Records read", numeric: true, cell: ({ used }) => formatCount(used.records) },
  { label: "Memory, GiB·h", numeric: true, cell: ({ used }) => formatMetered(used["memory-gib-hours"]) },
  { label: "Storage writes", numeric: true, cell: ({ used }) => formatCount(used["storage-writes"]) },
];

export default function AllTenants({ summary }: { summary: ClusterSummary }): ReactElement {
  const { tenants, jobs, unhealthy, unchecked, heaviest } = summary;
  const overview = useOverview().data;

  return (
    <>
      <dl className="stats" style={{ margin: 0 }}>
        <Stat label="Unhealthy deployments" testid="stat-unhealthy" note={unchecked > 0 ? `and ${formatCount(unchecked)} more` : "of all tenants"}>
          <span style={unhealthy.length > 0 ? { color: "var(--m-bad)" } : undefined}>{formatCount(unhealthy.length)}</span>
        </Stat>
        <Stat label="Running jobs" testid="stat-all-jobs" note={<Link to={["tenants", "jobs"]}>of all tenants</Link>}>{formatCount(jobs)}</Stat>
        <Stat label="Tenants" note={<Link to={["tenants"]}>manage them</Link>}>{formatCount(tenants)}</Stat>
        {overview !== undefined && <ClusterSlots overview={overview} />}
      </dl>
      <div className="overview">
        <div className="stack">
          <Panel title="Unhealthy deployments" flush>
            <DeploymentRows label="Unhealthy deployments" rows={unhealthy}
              empty={<Notice title="None found">Deployments that restart, have failed, wait for slots or have warnings appear here.</Notice>} />
            {unchecked > 0 && (
              <p className="partline dim">
                And {plural(unchecked, "more deployment")}. To list all, run <code>millrace deployments list --all-tenants --unhealthy</code>.
              </p>
            )}
          </Panel>
          <Panel title="Heaviest tenants" flush aside={<span className="dim small">yesterday and today, UTC</span>}>
            <Table label="Heaviest tenants" columns={LOADS} rows={heaviest} rowKey={({ tenant }) => tenant} empty={<Notice title="No recent usage" />} />
          </Panel>
        </div>
        <div className="stack">
          <Machines />
          <AllFailures />
        </div>
      </div>
    </>
  );
}
