/** Creates a token with a role, or a webhook's token for one stream, and shows it once. */
import { Button, Modal, NativeSelect, TextInput } from "@mantine/core";
import { useState } from "react";
import { sendJson } from "../../api/client";
import { ROLES, useSession, whyNot } from "../../api/session";
import type { NewToken, Role, TokenCreated } from "../../api/types";
import { pathOf, publicUrl } from "../../api/urls";
import { Copyable } from "../../ui/Copyable";
import { FormDialog, useFocusReturn } from "../../ui/FormDialog";

const RIGHTS: Record<Role, string> = {
  viewer: "Views jobs and usage, and reads streams and files.",
  operator: "Also stops and rescales jobs, takes savepoints, and posts to streams.",
  developer: "Also runs code, changes files, secrets and alerts, and creates tokens.",
  admin: "Does everything, for every tenant of the cluster.",
};

const DAY_SECONDS = 86_400;
const LIFETIMES = [{ value: "", label: "never" }, ...[1, 30, 90, 365].map((days) => ({ value: `${days * DAY_SECONDS}`, label: days === 1 ? "in a day" : `in ${days} days` }))];

export function NewTokenDialog({ stream, onClose }: { stream?: string; onClose: () => void }) {
  const session = useSession().data;
  const [name, setName] = useState("");
  const [role, setRole] = useState<Role>("viewer");
  const [lifetime, setLifetime] = useState("");
  const [created, setCreated] = useState<TokenCreated | null>(null);
  useFocusReturn();
  if (created !== null) return <Created token={created.token} stream={stream} onClose={onClose} />;
  const wanted: NewToken = { name, ...(stream === undefined ? { role } : { stream }), "expires-in-seconds": lifetime === "" ? null : Number(lifetime) };
  return (
    <FormDialog title={stream === undefined ? "New token" : "New webhook"} confirm="Create the token" onClose={onClose}
      send={() => sendJson<TokenCreated>("POST", "/tokens", wanted)} onSent={setCreated}>
      {stream !== undefined && <p>A webhook is a URL with a token that can post to <strong>{stream}</strong>, and do nothing else.</p>}
      <TextInput label="Name" description="Who or what uses it" value={name} data-autofocus onChange={(event) => setName(event.currentTarget.value)} />
      {stream === undefined && (
        <NativeSelect label="Role" description={RIGHTS[role]} data={ROLES.filter((one) => whyNot(session, one) === null)} value={role}
          onChange={(event) => setRole(event.currentTarget.value as Role)} />
      )}
      <NativeSelect label="Expires" data={LIFETIMES} value={lifetime} onChange={(event) => setLifetime(event.currentTarget.value)} />
    </FormDialog>
  );
}

function Created({ token, stream, onClose }: { token: string; stream: string | undefined; onClose: () => void }) {
  return (
    <Modal opened onClose={onClose} closeOnClickOutside={false} title="Copy the token now" size="md">
      <div className="stack">
        <p>It is not shown again.</p>
        <Copyable what="the token" text={token} testid="new-token" />
        {stream !== undefined && (
          <>
            <p>A sender that cannot set the header <code>Authorization</code> posts to this URL:</p>
            <Copyable what="the URL" text={publicUrl(`${pathOf("streams", stream)}?token=${token}`)} testid="webhook-url" />
          </>
        )}
        <div className="row" style={{ justifyContent: "flex-end" }}><Button onClick={onClose}>Done</Button></div>
      </div>
    </Modal>
  );
}
