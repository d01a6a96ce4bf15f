/** What the tenant's jobs and alerts may reach. */
import { Textarea } from "@mantine/core";
import { useState } from "react";
import { sendJson } from "../../api/client";
import { useMay } from "../../api/session";
import type { TenantGrants } from "../../api/types";
import { pathOf } from "../../api/urls";
import { ActionButton } from "../../ui/ActionButton";
import { FormDialog } from "../../ui/FormDialog";
import { KeyValues, Panel } from "../../ui/parts";

const KINDS: { kind: keyof TenantGrants; label: string; hint: string }[] = [
  { kind: "http", label: "HTTP origins", hint: "https://HOST, or private:http://HOST:PORT on a private network" },
  { kind: "kafka", label: "Kafka brokers", hint: "HOST:PORT of each bootstrap broker and each advertised broker" },
  { kind: "other", label: "Other connectors", hint: "CONNECTOR://HOST:PORT" },
  { kind: "env", label: "Environment variables", hint: "Names of the TaskManagers' variables" },
];

interface GrantsProps {
  tenant: string;
  grants: TenantGrants;
}

export function Grants({ tenant, grants }: GrantsProps) {
  const isAdmin = useMay("admin");
  const [changing, setChanging] = useState(false);
  const chips = (names: string[] = []) => names.length === 0
    ? <span className="dim">none</span>
    : <span className="row">{names.map((name) => <span key={name} className="chip mono">{name}</span>)}</span>;
  return (
    <Panel title="Grants" aside={isAdmin && <ActionButton label="Change the grants" least="admin" onClick={() => setChanging(true)} />}>
      <div className="stack">
        <p className="dim">Jobs and alerts can reach only what is listed here.{!isAdmin && " Ask an admin for additional grants."}</p>
        <KeyValues entries={KINDS.map(({ kind, label }) => [label, chips(grants[kind])])} />
      </div>
      {changing && <GrantsDialog tenant={tenant} grants={grants} onClose={() => setChanging(false)} />}
    </Panel>
  );
}

function GrantsDialog({ tenant, grants, onClose }: GrantsProps & { onClose: () => void }) {
  const [texts, setTexts] = useState(Object.fromEntries(KINDS.map(({ kind }) => [kind, grants[kind]?.join("\n") ?? ""])));
  const wanted: TenantGrants = Object.fromEntries(Object.entries(texts).map(([kind, text]) => [kind, text.split(/\s+/).filter((name) => name !== "")]));
  return (
    <FormDialog title={`Change the grants of ${tenant}?`} confirm="Save the grants" send={() => sendJson("PUT", pathOf("tenants", tenant, "grants"), wanted)} onClose={onClose}>
      <p>Write one on each line. A host may begin with <code>*.</code> Grants apply from a job's next start.</p>
      {KINDS.map(({ kind, label, hint }) => (
        <Textarea key={kind} label={label} description={hint} autosize minRows={2} maxRows={6} value={texts[kind] ?? ""}
          onChange={(event) => setTexts({ ...texts, [kind]: event.currentTarget.value })} />
      ))}
    </FormDialog>
  );
}
