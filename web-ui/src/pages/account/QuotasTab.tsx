/** The tenant's quotas beside their use, and its grants. An admin changes them here. */
import { TextInput } from "@mantine/core";
import { useState } from "react";
import { sendJson } from "../../api/client";
import { usePath } from "../../api/queries";
import { useMay } from "../../api/session";
import type { QuotaList, QuotaUse } from "../../api/types";
import { pathOf } from "../../api/urls";
import { readCount, readSize, writeSize } from "../../format/amounts";
import { formatBytes, formatCount, formatShare } from "../../format/numbers";
import { RowButton } from "../../ui/ActionButton";
import { FormDialog } from "../../ui/FormDialog";
import { Panel } from "../../ui/parts";
import { Shown } from "../../ui/states";
import { Table, type TableColumn } from "../../ui/Table";
import { Grants } from "./Grants";

const amountOf = (quota: QuotaUse, value: number | null | undefined) => (quota["is-bytes"] ? formatBytes(value) : formatCount(value));

const COLUMNS: TableColumn<QuotaUse>[] = [
  { label: "Quota", cell: ({ quota }) => <code className="nowrap">{quota}</code> },
  { label: "Used", numeric: true, cell: (quota) => amountOf(quota, quota.used) },
  { label: "Limit", numeric: true, cell: (quota) => (quota.limit == null ? <span className="dim">none</span> : amountOf(quota, quota.limit)) },
  { label: "Share", cell: (quota) => <Share {...quota} /> },
  { label: "What it limits", cell: ({ description }) => <span className="dim prose">{description}</span> },
];

export function QuotasTab({ tenant }: { tenant: string }) {
  const found = usePath<QuotaList>("/quotas", { pollMs: 5_000 });
  const isAdmin = useMay("admin");
  const [changing, setChanging] = useState<QuotaUse | null>(null);
  return (
    <Shown of={found} what="Quotas">
      {({ quotas, grants }) => (
        <div className="beside">
          <Panel title="Quotas" flush>
            <Table label="Quotas" columns={COLUMNS} rows={quotas} rowKey={({ quota }) => quota}
              actions={isAdmin ? (quota) => <RowButton label="Change" of={quota.quota} onClick={() => setChanging(quota)} /> : undefined} />
          </Panel>
          <Grants tenant={tenant} grants={grants} />
          {changing !== null && <LimitDialog tenant={tenant} quota={changing} onClose={() => setChanging(null)} />}
        </div>
      )}
    </Shown>
  );
}

function Share({ used, limit }: QuotaUse) {
  if (used == null || limit == null) return null;
  if (used >= limit) return <span className="badge tone-bad">REACHED</span>;
  const share = used / limit;
  return (
    <span className="share">
      <span className="bar" aria-hidden="true"><span className={share >= 0.8 ? "pressed" : "busy"} style={{ width: `${share * 100}%` }} /></span>
      <span className="small nowrap">{formatShare(share)}</span>
    </span>
  );
}

function LimitDialog({ tenant, quota, onClose }: { tenant: string; quota: QuotaUse; onClose: () => void }) {
  const [read, write, hint] = quota["is-bytes"] ? [readSize, writeSize, "A size, such as 4 GiB."] : [readCount, String, "A whole number."];
  const [text, setText] = useState(quota.limit == null ? "" : write(quota.limit));
  const limit = read(text);
  const isWrong = limit === null && text.trim() !== "";
  return (
    <FormDialog title={`Change the quota ${quota.quota} of ${tenant}?`} confirm="Change the quota" disabled={isWrong} onClose={onClose}
      send={() => sendJson("PATCH", pathOf("tenants", tenant, "quotas"), { [quota.quota]: limit })}>
      <p>It limits {quota.description}.</p>
      <TextInput label="Limit" description={`${hint} If empty: no limit.`} value={text} error={isWrong && "This is not a valid limit."} data-autofocus
        onChange={(event) => setText(event.currentTarget.value)} />
      <p className="dim">Quotas of tasks and of file sinks apply from a job's next start.</p>
    </FormDialog>
  );
}
