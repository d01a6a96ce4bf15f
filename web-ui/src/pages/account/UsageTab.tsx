/** What the tenant has used, by month, by day and by job. */
import { usePath } from "../../api/queries";
import type { DailyUsage, JobUsage, MonthUsage, NameUsage, TenantUsage, UsedAmounts } from "../../api/types";
import { pathOf } from "../../api/urls";
import { formatMetered } from "../../format/amounts";
import { formatBytes, formatCount } from "../../format/numbers";
import { Link } from "../../router";
import { Panel, Stat } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";
import { Table, type TableColumn } from "../../ui/Table";
import { CsvButton, meterColumns, USAGE_POLL_MS } from "./meters";

const MONTHS: TableColumn<MonthUsage>[] = [{ label: "Month, UTC", cell: ({ month }) => month }, ...meterColumns("tenant")];
const JOBS: TableColumn<JobUsage>[] = [{ label: "Job", cell: ({ jid, name }) => (jid === "" ? name : <Link to={["job", jid]}>{name}</Link>) }, ...meterColumns("job")];
const DAYS: TableColumn<NameUsage & { day: string }>[] = [
  { label: "Day, UTC", cell: ({ day }) => <span className="nowrap">{day}</span> },
  { label: "Name", cell: ({ name }) => name || "(other)" },
  ...meterColumns("tenant"),
];

export function UsageTab({ tenant }: { tenant: string }) {
  const path = pathOf("tenants", tenant, "usage");
  const found = usePath<TenantUsage>(path, { pollMs: USAGE_POLL_MS });
  return (
    <Shown of={found} what="Usage">
      {({ months, jobs }) => (
        <div className="stack">
          {months.slice(-1).map((newest) => <Figures key={newest.month} {...newest} />)}
          <Panel title="By month" flush aside={<CsvButton path={`${path}.csv`} name={`usage-${tenant}.csv`} />}>
            <Table label="Usage by month" columns={MONTHS} rows={[...months].reverse()} rowKey={({ month }) => month}
              empty={<Notice title="No usage recorded yet">Usage is saved every ten seconds, and stored data is measured once a minute.</Notice>} />
          </Panel>
          <Panel title="By job" flush>
            <Table label="Usage by job" columns={JOBS} rows={jobs} rowKey={({ jid }) => jid}
              searchText={({ name }) => name}
              empty={<Notice title="No job has usage">A job is listed here until it leaves the history.</Notice>} />
          </Panel>
          <ByDay tenant={tenant} />
        </div>
      )}
    </Shown>
  );
}

function ByDay({ tenant }: { tenant: string }) {
  const path = pathOf("tenants", tenant, "usage", "days");
  const found = usePath<DailyUsage>(path, { pollMs: USAGE_POLL_MS });
  const newestFirst = [...(found.data?.days ?? [])].reverse();
  const rows = newestFirst.flatMap(({ day, names }) => names.map((named) => ({ day, ...named })));
  const textOf = ({ day, name }: { day: string; name: string }) => `${day} ${name}`;

  return (
    <Panel title="By day and name" flush aside={<CsvButton path={`${path}.csv`} name={`daily-usage-${tenant}.csv`} />}>
      <Shown of={found} what="Daily usage">
        {() => <Table label="Usage by day" columns={DAYS} rows={rows} rowKey={textOf} searchText={textOf} empty={<Notice title="No recent usage" />} />}
      </Shown>
    </Panel>
  );
}

const STORED: (keyof UsedAmounts)[] = ["state-gib-hours", "savepoint-gib-hours", "file-gib-hours", "stream-gib-hours"];

function Figures({ month, used }: MonthUsage) {
  const sum = (...names: (keyof UsedAmounts)[]) => formatMetered(names.reduce((total, name) => total + (used[name] ?? 0), 0));
  return (
    <dl className="stats" style={{ margin: 0 }}>
      <Stat label={`Slots in ${month}`} note="held by jobs">{sum("slot-seconds")} <span className="of">s</span></Stat>
      <Stat label="CPU" note="code and host">{sum("processor-seconds", "host-processor-seconds")} <span className="of">s</span></Stat>
      <Stat label="Records read" note={formatBytes(used.bytes)}>{formatCount(used.records)}</Stat>
      <Stat label="Storage" note="checkpoints, savepoints, files, streams">{sum(...STORED)} <span className="of">GiB·h</span></Stat>
    </dl>
  );
}
