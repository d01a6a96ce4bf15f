/** The list of the tenant's tables, views and functions. */
import type { TableInfo } from "../../api/types";
import { parseFailure } from "../../format/failure";
import { formatDuration } from "../../format/times";
import { href, Link, navigate } from "../../router";
import { ActionButton } from "../../ui/ActionButton";
import { Panel } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";
import { Table, type TableColumn } from "../../ui/Table";
import { usePageTitle } from "../../ui/usePageTitle";
import { type Item, kindOf, useCatalog } from "./catalog";
import { Names, Status } from "./parts";

const COLUMNS: TableColumn<Item>[] = [
  { label: "Name", cell: ({ name }) => <Link to={["table", name]}>{name}</Link> },
  { label: "Kind", cell: kindOf },
  { label: "Uses", cell: ({ declared }) => <Names names={declared?.uses ?? []} /> },
  { label: "Status", cell: ({ stored }) => stored && <Status status={stored.status} /> },
  { label: "Lag", numeric: true, cell: ({ stored }) => stored && formatDuration(stored["lag-ms"]) },
  { label: "Last error", cell: ({ stored }) => stored && <span className="small wrap-anywhere">{lastError(stored)}</span> },
  { label: "Warnings", cell: ({ stored }) => stored && <span className="small wrap-anywhere">{reasons(stored)}</span> },
];

function reasons(table: TableInfo): string {
  return table["data-warnings"]?.map(({ reason }) => reason).join(". ") ?? "Unknown";
}

function lastError({ job, change }: TableInfo): string {
  const error = job.error ?? change?.job.error;
  return error ? parseFailure(error).cause : "";
}

export default function TablesPage() {
  usePageTitle("Tables");
  const empty = <Notice title="No tables yet">A materialized table keeps the result of a query up to date, for dashboards and applications to read.</Notice>;
  const create = <ActionButton label="New table" least="developer" look="primary" opensDialog={false} onClick={() => navigate(href(["sql", "table"]))} />;
  return (
    <>
      <div className="pagehead"><h1>Tables</h1></div>
      <Panel title="Catalog" flush aside={create}>
        <Shown of={useCatalog()} what="The catalog">
          {(items) => <Table label="Catalog" columns={COLUMNS} rows={items} rowKey={({ name }) => name}
            searchText={({ name }) => name} empty={empty} />}
        </Shown>
      </Panel>
    </>
  );
}
