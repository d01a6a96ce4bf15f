/** One object of the catalog: its statement, what depends on it, and the rows of a stored table. */
import { useState } from "react";
import type { TableInfo } from "../../api/types";
import { pathOf, publicUrl } from "../../api/urls";
import { formatBytes } from "../../format/numbers";
import { formatDuration } from "../../format/times";
import { href, Link, navigate } from "../../router";
import { ActionButton } from "../../ui/ActionButton";
import { Copyable } from "../../ui/Copyable";
import { DataWarnings } from "../../ui/DataWarnings";
import { FormDialog } from "../../ui/FormDialog";
import { KeyValues, Panel, Stat } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";
import { usePageTitle } from "../../ui/usePageTitle";
import { quotedName } from "../sql/scripts";
import { type Item, kindOf, runInCatalog, useCatalog } from "./catalog";
import { FillingJob, Names, Status } from "./parts";
import { SampleRows, useSample } from "./SampleRows";
import { Trouble } from "./Trouble";

const EFFECTS = {
  Suspend: "Stops the job that refreshes the table. The table keeps its rows and can still be queried.",
  Resume: "Resumes the job that refreshes the table from where it stopped.",
  Swap: "The changed query takes over once it has caught up. The rows of the current query are then deleted.",
  Drop: "Removes the object from the catalog and permanently deletes its stored rows. Data in external systems is not affected.",
} as const;

type Action = keyof typeof EFFECTS;

export default function TablePage({ name }: { name: string }) {
  usePageTitle(name);
  const catalog = useCatalog();
  const item = catalog.data?.find((one) => one.name === name);
  return (
    <>
      <div className="pagehead">
        <h1 className="wrap-anywhere">{name}</h1>
        <Link to={["tables"]} className="small">All tables</Link>
        <span className="spread" />
        {item && <Actions item={item} />}
      </div>
      <Shown of={catalog} what="The catalog">{() => (item ? <Details item={item} /> : <Notice title="No table, view or function has this name" />)}</Shown>
    </>
  );
}

function Actions({ item: { name, declared, stored, usedBy } }: { item: Item }) {
  const [action, setAction] = useState<Action | null>(null);
  const kind = declared?.kind ?? "table";
  const subject = `${kind.replace("-", " ")} ${quotedName(kind === "function" ? name.slice(0, -"()".length) : name)}`;
  const send = async () => {
    await runInCatalog(action === "Drop" ? `DROP ${subject}` : `ALTER ${subject} ${action}`);
    if (action === "Drop") navigate(href(["tables"]));
  };
  const toggle = stored?.suspended || stored?.status === "failed" ? "Resume" : "Suspend";
  return (
    <div className="row" role="group" aria-label="Actions">
      {kind !== "function" && <ActionButton label="Query" least="developer" opensDialog={false} onClick={() => navigate(href(["sql", "table", name]))} />}
      {stored?.change?.held && <ActionButton label="Swap" least="developer" onClick={() => setAction("Swap")} />}
      {kind === "materialized-table" && <ActionButton label={toggle} least="developer" onClick={() => setAction(toggle)} />}
      <ActionButton label="Drop" least="developer" look="danger" refusal={usedBy.length > 0 ? `It is used by ${usedBy.join(", ")}.` : null} onClick={() => setAction("Drop")} />
      {action !== null && (
        <FormDialog title={`${action} ${name}?`} confirm={`${action} it`} danger={action === "Drop"} send={send} onClose={() => setAction(null)}>
          <p>{EFFECTS[action]}</p>
        </FormDialog>
      )}
    </div>
  );
}

function Details({ item }: { item: Item }) {
  const { declared, stored, usedBy } = item;
  return (
    <div className="stack">
      {stored && <Trouble table={stored} isMaterialized={declared?.kind === "materialized-table"} />}
      <DataWarnings warnings={stored?.["data-warnings"] ?? []} />
      {stored?.warnings?.map((warning) => <p key={warning} className="banner tone-warn" role="status">{warning}</p>)}
      {stored && <Stored table={stored} />}
      <Panel title={kindOf(item)}>
        <div className="stack">
          <KeyValues entries={[["Uses", <Names key="uses" names={declared?.uses ?? []} />], ["Used by", <Names key="users" names={usedBy} />]]} />
          {declared && <pre className="log sqlplan" tabIndex={0}>{declared.statement}</pre>}
          {stored && <Copyable what="the command to read the table" text={`curl -H "Authorization: Bearer $TOKEN" ${publicUrl(pathOf("tables", stored.name))}`} />}
        </div>
      </Panel>
    </div>
  );
}

function Stored({ table }: { table: TableInfo }) {
  const { key, job, change, status, "lag-ms": lagMs } = table;
  const sample = useSample(table);
  return (
    <>
      <dl className="stats">
        <Stat label="Status"><Status status={status} /></Stat>
        <Stat label="Lag">{formatDuration(lagMs)}</Stat>
        <Stat label="Job"><FillingJob job={job} /></Stat>
        {change && <Stat label="Changed query" note={change.held ? "Waiting for a manual swap" : "Catching up"}><FillingJob job={change.job} /></Stat>}
        <Stat label="Size">{formatBytes(sample.data?.bytes)}</Stat>
        <Stat label="Key">{key.join(", ") || "None"}</Stat>
      </dl>
      <Panel title="Rows" flush><SampleRows table={table} /></Panel>
    </>
  );
}
