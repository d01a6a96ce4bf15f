/** The tenant's recent alerts, and the webhook that they are posted to. */
import { NativeSelect, TextInput } from "@mantine/core";
import { useState } from "react";
import { sendJson } from "../../api/client";
import { usePath, useRefresh } from "../../api/queries";
import type { AlertInfo, AlertList, SecretList, Webhook } from "../../api/types";
import { formatDateTime } from "../../format/times";
import { Link } from "../../router";
import { ActionButton } from "../../ui/ActionButton";
import { FormDialog } from "../../ui/FormDialog";
import { runOperation } from "../../ui/operation";
import { KeyValues, Panel } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";
import { Table, type TableColumn } from "../../ui/Table";

const TONES: Readonly<Record<string, string>> = { delivered: "ok", pending: "warn", failed: "bad" };

const COLUMNS: TableColumn<AlertInfo>[] = [
  { label: "Raised", cell: (alert) => <span className="nowrap">{formatDateTime(alert["raised-at"])}</span> },
  { label: "Kind", cell: ({ kind }) => <code className="nowrap">{kind}</code> },
  { label: "Job", cell: (alert) => (alert.jid == null ? "–" : <Link to={["job", alert.jid]}>{alert["job-name"] ?? alert.jid}</Link>) },
  { label: "Message", cell: ({ message }) => <span className="prose">{message}</span> },
  { label: "Delivery", cell: (alert) => <Delivery {...alert} /> },
];

export function AlertsTab() {
  const found = usePath<AlertList>("/alerts");
  const empty = <Notice title="No alerts">An alert is raised when a job fails, restarts repeatedly, stops checkpointing or reaches a quota.</Notice>;
  return (
    <Shown of={found} what="Alerts">
      {({ webhook, alerts }) => (
        <div className="stack">
          <WebhookPanel webhook={webhook ?? null} />
          <Panel title="Recent alerts" flush><Table label="Alerts" columns={COLUMNS} rows={alerts} rowKey={({ id }) => id} empty={empty} /></Panel>
        </div>
      )}
    </Shown>
  );
}

function Delivery({ delivery, error }: AlertInfo) {
  if (delivery === "none") return <span className="dim nowrap">no webhook</span>;
  return (
    <>
      <span className={`badge tone-${TONES[delivery] ?? "mute"}`}>{delivery.toUpperCase()}</span>
      {error != null && delivery !== "delivered" && <span className="dim small prose">{error}</span>}
    </>
  );
}

function WebhookPanel({ webhook }: { webhook: Webhook | null }) {
  const refresh = useRefresh();
  const [open, setOpen] = useState<"set" | "remove" | null>(null);
  const close = () => setOpen(null);
  const test = async () => {
    await runOperation({ going: "Raising a test alert", done: "The test alert is raised", failed: "No test alert was raised" }, () => sendJson("POST", "/alerts/test"));
    await refresh();
  };
  const aside = webhook === null ? <ActionButton label="Set a webhook" least="developer" look="primary" onClick={() => setOpen("set")} /> : (
    <>
      <ActionButton label="Send a test" least="developer" opensDialog={false} onClick={() => void test()} />
      <ActionButton label="Change" least="developer" onClick={() => setOpen("set")} />
      <ActionButton label="Remove" least="developer" look="danger" onClick={() => setOpen("remove")} />
    </>
  );
  return (
    <Panel title="Webhook" aside={aside}>
      {webhook === null
        ? <p className="dim">Alerts are only listed here. With a webhook, they are also posted to your server.</p>
        : <KeyValues entries={[["Posted to", <code key="url">{webhook.url}</code>], ["Signed with", `the secret ${webhook.secret}`]]} />}
      {open === "set" && <WebhookDialog webhook={webhook} onClose={close} />}
      {open === "remove" && (
        <FormDialog title="Remove the webhook?" confirm="Remove the webhook" danger send={() => sendJson("DELETE", "/alerts/webhook")} onClose={close}>
          <p>Alerts are no longer posted. They are still listed here.</p>
        </FormDialog>
      )}
    </Panel>
  );
}

function WebhookDialog({ webhook, onClose }: { webhook: Webhook | null; onClose: () => void }) {
  const names = usePath<SecretList>("/secrets", { pollMs: false }).data?.secrets.map(({ name }) => name);
  const [url, setUrl] = useState(webhook?.url ?? "");
  const [chosen, setChosen] = useState(webhook?.secret ?? "");
  const secret = names?.includes(chosen) ? chosen : "";
  return (
    <FormDialog title="Post alerts to a webhook" confirm="Save the webhook" disabled={url.trim() === "" || secret === ""} onClose={onClose}
      send={() => sendJson("PUT", "/alerts/webhook", { url: url.trim(), secret } satisfies Webhook)}>
      <TextInput label="URL" description="An admin must grant your tenant access to this URL's origin" placeholder="https://ops.example/hooks/millrace" value={url} data-autofocus
        onChange={(event) => setUrl(event.currentTarget.value)} />
      <NativeSelect label="Secret" description="Signs each request according to the Standard Webhooks specification" data={[{ value: "", label: "Choose one" }, ...names ?? []]}
        value={secret} onChange={(event) => setChosen(event.currentTarget.value)} />
      {names?.length === 0 && <p>First <Link to={["account", "secrets"]}>store a secret</Link> with a random value that your server knows too.</p>}
    </FormDialog>
  );
}
