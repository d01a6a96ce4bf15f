/** The tenant's tokens. */
import { Checkbox } from "@mantine/core";
import { useState } from "react";
import { sendJson } from "../../api/client";
import { usePath } from "../../api/queries";
import { useSession, whyNot } from "../../api/session";
import type { TokenInfo, TokenList } from "../../api/types";
import { pathOf } from "../../api/urls";
import { plural } from "../../format/numbers";
import { formatDateTime } from "../../format/times";
import { Link } from "../../router";
import { ActionButton, RowButton } from "../../ui/ActionButton";
import { FormDialog } from "../../ui/FormDialog";
import { Panel } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";
import { Table, type TableColumn } from "../../ui/Table";
import { madeBy, makerOf } from "./makers";
import { NewTokenDialog } from "./NewTokenDialog";

function columnsOf(tokens: readonly TokenInfo[]): TableColumn<TokenInfo>[] {
  return [
    { label: "Name", cell: ({ name }) => name || <span className="dim">no name</span> },
    { label: "Id", cell: ({ id }) => <code>{id}</code> },
    { label: "Role", cell: ({ role, stream }) => (stream == null ? role : <>posts to <Link to={["stream", stream]}>{stream}</Link></>) },
    { label: "Created by", cell: (token) => makerOf(token, tokens) },
    { label: "Created", numeric: true, cell: (token) => formatDateTime(token["created-at"]) },
    { label: "Expires", numeric: true, cell: (token) => (token["expires-at"] == null ? "never" : formatDateTime(token["expires-at"])) },
  ];
}

export function TokensTab() {
  const found = usePath<TokenList>("/tokens", { pollMs: 10_000 });
  const session = useSession().data;
  const [creating, setCreating] = useState(false);
  const [doomed, setDoomed] = useState<TokenInfo | null>(null);
  const revoke = (token: TokenInfo) => whyNot(session, token.role) === null && <RowButton label="Revoke" of={token.name || token.id} onClick={() => setDoomed(token)} />;
  return (
    <Panel title="Tokens" flush aside={<ActionButton label="New token" least="developer" look="primary" onClick={() => setCreating(true)} />}>
      <Shown of={found} what="Tokens">
        {({ tokens }) => <Table label="Tokens" columns={columnsOf(tokens)} rows={tokens} rowKey={({ id }) => id}
          searchText={({ id, name }) => `${id} ${name}`} actions={revoke}
          empty={<Notice title="No tokens yet">A token lets a person or a program act for this tenant.</Notice>} />}
      </Shown>
      {creating && <NewTokenDialog onClose={() => setCreating(false)} />}
      {doomed !== null && <RevokeDialog token={doomed} made={madeBy(doomed, found.data?.tokens ?? [])} onClose={() => setDoomed(null)} />}
    </Panel>
  );
}

function RevokeDialog({ token, made, onClose }: { token: TokenInfo; made: TokenInfo[]; onClose: () => void }) {
  const [cascade, setCascade] = useState(false);
  const listed = made.length === 0 ? "No token in this list was created from it." : `${plural(made.length, "token")} in this list: ${made.map(({ name, id }) => name || id).join(", ")}`;
  return (
    <FormDialog title="Revoke the token?" confirm="Revoke the token" danger send={() => sendJson("DELETE", `${pathOf("tokens", token.id)}?cascade=${cascade}`)} onClose={onClose}>
      <p className="wrap-anywhere"><strong>{token.name || token.id}</strong> is refused at once, and a browser that has signed in with it is signed out. Running jobs continue.</p>
      <Checkbox label="Also revoke all tokens created from it, directly or indirectly" description={listed} checked={cascade} onChange={(event) => setCascade(event.currentTarget.checked)} />
    </FormDialog>
  );
}
