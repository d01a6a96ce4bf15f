/** The usage of all tenants by month, for invoices. */
import type { ClusterUsage, MonthUsage } from "../../api/types";
import { formatDateTime } from "../../format/times";
import { Link } from "../../router";
import { Panel } from "../../ui/parts";
import { useServerSearch } from "../../ui/search";
import { Notice, Shown } from "../../ui/states";
import { Table, type TableColumn } from "../../ui/Table";
import { CsvButton, meterColumns, USAGE_POLL_MS } from "../account/meters";

interface Row extends MonthUsage {
  tenant: string;
  removedAt: number | null;
}

const COLUMNS: TableColumn<Row>[] = [
  { label: "Tenant", cell: ({ tenant, removedAt }) => removedAt === null
    ? <Link to={["account", "usage"]} query={{ tenant }}>{tenant}</Link>
    : <>{tenant} <span className="badge tone-mute" title={formatDateTime(removedAt)}>REMOVED</span></> },
  { label: "Month, UTC", cell: ({ month }) => <span className="nowrap">{month}</span> },
  ...meterColumns("tenant"),
];

/** Returns a row for each tenant and month, the newest month first. */
function rowsOf({ tenants }: ClusterUsage): Row[] {
  const rows = tenants.flatMap((usage) => usage.months.map((month) => ({ ...month, tenant: usage.tenant, removedAt: usage["removed-at"] ?? null })));
  return rows.sort((a, b) => b.month.localeCompare(a.month));
}

export function AllUsage() {
  const [found, search] = useServerSearch<ClusterUsage>("/cluster/usage", "Tenants", USAGE_POLL_MS);
  return (
    <Panel title="Usage of all tenants" flush aside={<CsvButton path="/cluster/usage.csv" name="usage.csv" />}>
      {search}
      <Shown of={found} what="Usage">
        {(usage) => <Table label="Usage of all tenants" columns={COLUMNS} rows={rowsOf(usage)} rowKey={({ tenant, removedAt, month }) => `${tenant} ${removedAt} ${month}`}
          empty={<Notice title="No usage recorded for these tenants" />} />}
      </Shown>
    </Panel>
  );
}
