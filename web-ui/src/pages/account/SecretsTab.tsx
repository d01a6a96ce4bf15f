/** The names of the tenant's secrets. Values are written, and never read back. */
import { Checkbox, PasswordInput, Textarea, TextInput } from "@mantine/core";
import { useState } from "react";
import { request, sendJson } from "../../api/client";
import { usePath } from "../../api/queries";
import { useMay } from "../../api/session";
import type { SecretInfo, SecretList } from "../../api/types";
import { pathOf } from "../../api/urls";
import { formatDateTime } from "../../format/times";
import { ActionButton, RowButton } from "../../ui/ActionButton";
import { FormDialog } from "../../ui/FormDialog";
import { Panel } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";
import { Table, type TableColumn } from "../../ui/Table";

const NO_KEY = "This cluster has no key to encrypt secrets. Ask the operator to set security.secrets.key.";

const COLUMNS: TableColumn<SecretInfo>[] = [
  { label: "Name", cell: ({ name }) => name },
  { label: "In a connector's option", cell: ({ name }) => <code className="dim selectable">{`\${secret:${name}}`}</code> },
  { label: "Set", numeric: true, cell: (secret) => formatDateTime(secret["updated-at"]) },
];

export function SecretsTab() {
  const found = usePath<SecretList>("/secrets", { pollMs: 10_000 });
  const mayChange = useMay("developer");
  /** The name of the secret that is being set; empty for a new one. */
  const [setting, setSetting] = useState<string | null>(null);
  const [doomed, setDoomed] = useState<string | null>(null);
  const refusal = found.data?.enabled === false ? NO_KEY : null;
  const actions = ({ name }: SecretInfo) => (
    <>
      {refusal === null && <RowButton label="Replace" of={name} onClick={() => setSetting(name)} />}
      <RowButton label="Delete" of={name} onClick={() => setDoomed(name)} />
    </>
  );
  const empty = <Notice title="No secrets yet">{refusal ?? "A secret gives a connector a password. It is stored encrypted, and nobody can read it back."}</Notice>;
  return (
    <Panel title="Secrets" flush aside={<ActionButton label="New secret" least="developer" look="primary" refusal={refusal} onClick={() => setSetting("")} />}>
      <Shown of={found} what="Secrets">
        {({ secrets }) => <Table label="Secrets" columns={COLUMNS} rows={secrets} rowKey={({ name }) => name}
          searchText={({ name }) => name} actions={mayChange ? actions : undefined} empty={empty} />}
      </Shown>
      {setting !== null && <SetDialog given={setting} secrets={found.data?.secrets ?? []} onClose={() => setSetting(null)} />}
      {doomed !== null && (
        <FormDialog title="Delete the secret?" confirm="Delete the secret" danger send={() => sendJson("DELETE", pathOf("secrets", doomed))} onClose={() => setDoomed(null)}>
          <p className="wrap-anywhere">Connectors and alerts that name <strong>{doomed}</strong> can no longer use it.</p>
        </FormDialog>
      )}
    </Panel>
  );
}

function SetDialog({ given, secrets, onClose }: { given: string; secrets: readonly SecretInfo[]; onClose: () => void }) {
  const [name, setName] = useState(given);
  const [value, setValue] = useState("");
  const [hasLines, setHasLines] = useState(false);
  const exists = secrets.some((secret) => secret.name === name.trim());
  return (
    <FormDialog title={exists ? "Replace the secret?" : "New secret"} confirm={exists ? "Replace the secret" : "Store the secret"} disabled={name.trim() === "" || value === ""}
      send={() => request("PUT", pathOf("secrets", name.trim()), value)} onClose={onClose}>
      <TextInput label="Name" value={name} readOnly={given !== ""} autoComplete="off" data-autofocus onChange={(event) => setName(event.currentTarget.value)} />
      {hasLines
        ? <Textarea label="Value" autosize minRows={4} maxRows={10} spellCheck={false} autoComplete="off" value={value} onChange={(event) => setValue(event.currentTarget.value)} />
        : <PasswordInput label="Value" size="xs" autoComplete="new-password" value={value} onChange={(event) => setValue(event.currentTarget.value)} onPaste={(event) => {
          // A field of one line would drop the line breaks of a key.
          const pasted = event.clipboardData.getData("text");
          if (!pasted.trimEnd().includes("\n")) return;
          event.preventDefault();
          setValue(pasted);
          setHasLines(true);
        }} />}
      <Checkbox label="Several lines, such as a private key" checked={hasLines} onChange={(event) => setHasLines(event.currentTarget.checked)} />
      <p className="dim">Running jobs use a new value for their next connection.</p>
    </FormDialog>
  );
}
