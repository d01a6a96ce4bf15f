/** The tenants, and the removed ones that have left data or usage. */
import { useState } from "react";
import { DETAILS_POLL_MS } from "../../api/queries";
import type { RemovedTenant, TenantInfo, TenantList } from "../../api/types";
import { formatCount, plural } from "../../format/numbers";
import { formatDateTime } from "../../format/times";
import { Link } from "../../router";
import { ActionButton, RowButton } from "../../ui/ActionButton";
import { Panel } from "../../ui/parts";
import { useServerSearch } from "../../ui/search";
import { Notice, Shown } from "../../ui/states";
import { Table, type TableColumn } from "../../ui/Table";
import { AddDialog, type Change, ChangeDialog } from "./TenantDialogs";

/** Every cluster has this tenant. */
const DEFAULT = "default";

const TENANTS: TableColumn<TenantInfo>[] = [
  { label: "Name", cell: ({ name }) => <Link to={["overview"]} query={{ tenant: name }}>{name}</Link> },
  { label: "State", cell: ({ suspended }) => <span className={`badge tone-${suspended ? "warn" : "ok"}`}>{suspended ? "SUSPENDED" : "ACTIVE"}</span> },
  { label: "Running jobs", cell: ({ jobs }) => formatCount(jobs) },
  { label: "Quotas", cell: ({ name, quotas }) => <AccountLink tenant={name} tab="quotas" text={plural(Object.keys(quotas).length, "limit")} /> },
  { label: "Grants", cell: ({ name, grants }) => <AccountLink tenant={name} tab="quotas" text={plural(Object.values(grants).flat().length, "grant")} /> },
  { label: "Account", cell: ({ name }) => <><AccountLink tenant={name} tab="tokens" text="Tokens" /> · <AccountLink tenant={name} tab="usage" text="Usage" /></> },
];

const REMOVED: TableColumn<RemovedTenant>[] = [
  { label: "Name", cell: ({ name }) => name },
  { label: "Removed", cell: (tenant) => <span className="nowrap">{formatDateTime(tenant["removed-at"])}</span> },
  { label: "Remaining data", cell: ({ purged }) => (purged ? "Its usage" : "Its data and usage; no new tenant can have the name") },
];

export function TenantsTab() {
  const [found, search] = useServerSearch<TenantList>("/tenants", "Tenants", DETAILS_POLL_MS);
  const [adding, setAdding] = useState(false);
  const [open, setOpen] = useState<{ change: Change; name: string } | null>(null);
  const buttons = (name: string, ...changes: Change[]) => changes.map((change) => <RowButton key={change} label={change} of={name} onClick={() => setOpen({ change, name })} />);
  return (
    <Shown of={found} what="Tenants">
      {({ tenants, removed = [] }) => (
        <div className="stack">
          <Panel title="Tenants of this cluster" flush aside={<ActionButton label="New tenant" least="admin" look="primary" onClick={() => setAdding(true)} />}>
            {search}
            <Table label="Tenants" columns={TENANTS} rows={tenants} rowKey={({ name }) => name} empty={<Notice title="No tenants found" />}
              actions={({ name, suspended }) => name !== DEFAULT && buttons(name, suspended ? "Resume" : "Suspend", "Remove", "Purge")} />
          </Panel>
          {removed.length > 0 && (
            <Panel title="Removed tenants" flush>
              <Table label="Removed tenants" columns={REMOVED} rows={removed} rowKey={(tenant) => `${tenant.name} ${tenant["removed-at"]}`}
                actions={({ name, purged }) => (purged || tenants.some((tenant) => tenant.name === name) ? buttons(name, "Delete usage") : buttons(name, "Purge", "Delete usage"))} />
            </Panel>
          )}
          {adding && <AddDialog onClose={() => setAdding(false)} />}
          {open !== null && <ChangeDialog {...open} onClose={() => setOpen(null)} />}
        </div>
      )}
    </Shown>
  );
}

function AccountLink({ tenant, tab, text }: { tenant: string; tab: string; text: string }) {
  return <Link to={["account", tab]} query={{ tenant }} className="nowrap" aria-label={`${text} of ${tenant}`}>{text}</Link>;
}
