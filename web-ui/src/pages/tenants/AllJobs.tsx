/** The jobs of all tenants. A job's link switches to its tenant. */
import { Checkbox, TextInput } from "@mantine/core";
import { useState } from "react";
import { usePath } from "../../api/queries";
import type { ClusterJobs, TenantJob } from "../../api/types";
import { formatCount, plural } from "../../format/numbers";
import { formatDateTime, formatDuration } from "../../format/times";
import { isTerminal, shownState } from "../../live/jobs";
import { Link } from "../../router";
import { Panel, StateBadge } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";
import { Table, type TableColumn } from "../../ui/Table";

const COLUMNS: TableColumn<TenantJob>[] = [
  { label: "Name", cell: ({ tenant, job }) => <Link to={["job", job.jid]} query={{ tenant }}>{job.name}</Link> },
  { label: "Tenant", cell: ({ tenant }) => <Link to={["overview"]} query={{ tenant }}>{tenant}</Link> },
  { label: "State", cell: ({ job }) => <StateBadge state={shownState(job)} /> },
  { label: "Tasks", numeric: true, cell: ({ job }) => formatCount(job.tasks.total) },
  { label: "Started", numeric: true, cell: ({ job }) => formatDateTime(job["start-time"]) },
  { label: "Duration", numeric: true, cell: ({ job }) => formatDuration(job.duration) },
];

export function AllJobs() {
  const found = usePath<ClusterJobs>("/cluster/jobs");
  const [filter, setFilter] = useState("");
  const [withEnded, setWithEnded] = useState(true);
  const wanted = filter.trim().toLowerCase();
  const rows = (found.data?.jobs ?? []).filter(({ tenant, job }) =>
    (withEnded || !isTerminal(job.state)) && `${tenant} ${job.name} ${job.jid} ${shownState(job)}`.toLowerCase().includes(wanted));
  const aside = (
    <>
      <span className="dim small">{plural(rows.length, "job")}</span>
      <Checkbox label="Ended jobs" checked={withEnded} onChange={(event) => setWithEnded(event.currentTarget.checked)} />
      <TextInput aria-label="Filter jobs" placeholder="Filter by tenant, name, id or state" value={filter} w={240} onChange={(event) => setFilter(event.currentTarget.value)} />
    </>
  );
  return (
    <Panel title="Jobs of all tenants" aside={aside} flush>
      <Shown of={found} what="Jobs">
        {({ jobs }) => <Table label="Jobs of all tenants" columns={COLUMNS} rows={rows} rowKey={({ tenant, job }) => `${tenant} ${job.jid}`}
          empty={<Notice title={jobs.length === 0 ? "No tenant has a job" : "No job matches the filter"} />} />}
      </Shown>
    </Panel>
  );
}
