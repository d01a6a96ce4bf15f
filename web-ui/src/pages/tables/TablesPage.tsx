/** The list of the tenant's tables, views and functions. */
import { href, Link, navigate } from "../../router";
import { ActionButton } from "../../ui/ActionButton";
import { Panel } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";
import { Table, type TableColumn } from "../../ui/Table";
import { usePageTitle } from "../../ui/usePageTitle";
import { type Item, kindOf, useCatalog } from "./catalog";
import { FillingJob, Freshness, Names } from "./parts";

const COLUMNS: TableColumn<Item>[] = [
  { label: "Name", cell: ({ name }) => <Link to={["table", name]}>{name}</Link> },
  { label: "Kind", cell: kindOf },
  { label: "Uses", cell: ({ declared }) => <Names names={declared?.uses ?? []} /> },
  { label: "Job", cell: ({ stored }) => stored && <FillingJob job={stored.job} suspended={stored.suspended} /> },
  { label: "Refreshed", numeric: true, cell: ({ stored }) => stored && <Freshness job={stored.job} /> },
];

export default function TablesPage() {
  usePageTitle("Tables");
  const empty = <Notice title="No tables yet">A materialized table keeps the result of a query up to date, for dashboards and applications to read.</Notice>;
  const create = <ActionButton label="New table" least="developer" look="primary" opensDialog={false} onClick={() => navigate(href(["sql", "table"]))} />;
  return (
    <>
      <div className="pagehead"><h1>Tables</h1></div>
      <Panel title="Catalog" flush aside={create}>
        <Shown of={useCatalog()} what="The catalog">
          {(items) => <Table label="Catalog" columns={COLUMNS} rows={items} rowKey={({ name }) => name} empty={empty} />}
        </Shown>
      </Panel>
    </>
  );
}
