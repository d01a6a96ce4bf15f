/** Dialogs that add, suspend, resume, remove and purge a tenant, and delete a removed one's usage. */
import { Checkbox, TextInput } from "@mantine/core";
import { useState } from "react";
import { sendJson } from "../../api/client";
import { CHOSEN_TENANT } from "../../api/tenant";
import type { NewTenant, TenantChange, TenantRemoval } from "../../api/types";
import { pathOf } from "../../api/urls";
import { href, navigate } from "../../router";
import { FormDialog } from "../../ui/FormDialog";

export function AddDialog({ onClose }: { onClose: () => void }) {
  const [name, setName] = useState("");
  return (
    <FormDialog title="New tenant" confirm="Add the tenant" disabled={name === ""} send={() => sendJson("POST", "/tenants", { name } satisfies NewTenant)} onClose={onClose}>
      <TextInput label="Name" description="Up to 40 lower-case letters, digits and hyphens, beginning with a letter" value={name} data-autofocus
        onChange={(event) => setName(event.currentTarget.value.trim())} />
      <p className="dim">A new tenant has the cluster's default quotas, and no grants or tokens. Change them through the links in the tenant list.</p>
    </FormDialog>
  );
}

const patch = (name: string, change: TenantChange) => sendJson("PATCH", pathOf("tenants", name), change);

async function remove(name: string, purge: boolean): Promise<void> {
  const { warnings } = await sendJson<TenantRemoval>("DELETE", `${pathOf("tenants", name)}?purge=${purge}`);
  // This keeps the dialog open, because the admin has to act.
  if (warnings !== undefined) throw new Error(`The tenant was removed, but ${warnings.join("; ")}.`);
  // The page cannot go on acting for it.
  if (name === CHOSEN_TENANT) navigate(href(["tenants"], { tenant: null }), true);
}

const CHANGES = {
  Suspend: {
    verb: "Suspend",
    effect: "Its tokens are refused, and its jobs are stopped with savepoints. All its data stays.",
    send: (name: string) => patch(name, { suspended: true }),
  },
  Resume: {
    verb: "Resume",
    effect: "Its tokens are accepted again. The customer can start stopped jobs again from their savepoints.",
    send: (name: string, resumesJobs: boolean) => patch(name, { suspended: false, "resume-jobs": resumesJobs }),
  },
  Remove: {
    verb: "Remove",
    effect: "The tenant must have no running jobs or uploaded bundles. Its tokens, secrets, quotas and grants are deleted. Its files, streams, savepoints and usage stay.",
    send: (name: string) => remove(name, false),
  },
  Purge: {
    verb: "Purge",
    effect: "Its jobs are cancelled, it is removed, and all its data is permanently deleted, including its directory in each file root. Only its usage stays.",
    send: (name: string) => remove(name, true),
  },
  "Delete usage": {
    verb: "Delete the usage of",
    effect: "The usage of all removed tenants of this name is permanently deleted. Download it first if you still have to bill it.",
    send: (name: string) => sendJson("DELETE", pathOf("tenants", name, "usage")),
  },
};

export type Change = keyof typeof CHANGES;

export function ChangeDialog({ change, name, onClose }: { change: Change; name: string; onClose: () => void }) {
  const { verb, effect, send } = CHANGES[change];
  const [typed, setTyped] = useState("");
  const [resumesJobs, setResumesJobs] = useState(true);
  const asksName = change === "Purge";
  return (
    <FormDialog title={`${verb} ${name}?`} confirm={change} danger={change !== "Resume"} disabled={asksName && typed !== name} send={() => send(name, resumesJobs)} onClose={onClose}>
      <p>{effect}</p>
      {change === "Resume" && <Checkbox label="Also resume the named jobs that the suspension stopped" checked={resumesJobs} onChange={(event) => setResumesJobs(event.currentTarget.checked)} />}
      {asksName && <TextInput label="Type the tenant's name to confirm" autoComplete="off" value={typed} onChange={(event) => setTyped(event.currentTarget.value)} />}
    </FormDialog>
  );
}
