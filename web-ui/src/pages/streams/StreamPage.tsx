/** A stream: its newest records as they arrive, a box to post to, and its settings. */
import { Button } from "@mantine/core";
import { useState } from "react";
import { usePath } from "../../api/queries";
import { useMay } from "../../api/session";
import type { StreamInfo, StreamList } from "../../api/types";
import { pathOf, publicUrl } from "../../api/urls";
import { writeSpan } from "../../format/amounts";
import { formatBytes, formatCount } from "../../format/numbers";
import { TAIL_RECORDS, useTail } from "../../live/tail";
import { href, Link, navigate } from "../../router";
import { ActionButton } from "../../ui/ActionButton";
import { Copyable } from "../../ui/Copyable";
import { Panel, Stat } from "../../ui/parts";
import { Records } from "../../ui/Records";
import { Notice } from "../../ui/states";
import { usePageTitle } from "../../ui/usePageTitle";
import { NewTokenDialog } from "../account/NewTokenDialog";
import { isStreamName, NAME_RULE } from "./names";
import { PostBox } from "./PostBox";
import { DeleteDialog, RetentionDialog } from "./StreamDialogs";

export default function StreamPage({ name }: { name: string }) {
  usePageTitle(`Stream ${name}`);
  if (isStreamName(name)) return <Stream name={name} />;
  return (
    <>
      <div className="pagehead"><h1 className="wrap-anywhere">{name}</h1></div>
      <Notice title="A stream cannot have this name">{NAME_RULE} <Link to={["streams"]}>All streams</Link></Notice>
    </>
  );
}

function Stream({ name }: { name: string }) {
  const stream = usePath<StreamList>("/streams").data?.streams.find((one) => one.name === name);
  const [open, setOpen] = useState<"token" | "retention" | "delete" | null>(null);
  const mayPost = useMay("operator");
  const close = () => setOpen(null);
  const missing = stream === undefined ? "The stream does not exist yet." : null;
  const url = publicUrl(pathOf("streams", name));
  return (
    <>
      <div className="pagehead">
        <h1 className="wrap-anywhere">{name}</h1>
        <Link to={["streams"]} className="small">All streams</Link>
        <span className="spread" />
        <div className="row" role="group" aria-label="Actions">
          <ActionButton label="Query" least="developer" opensDialog={false} onClick={() => navigate(href(["sql", "stream", name]))} />
          <ActionButton label="Webhook" least="developer" onClick={() => setOpen("token")} />
          <ActionButton label="Retention" least="developer" refusal={missing} onClick={() => setOpen("retention")} />
          <ActionButton label="Delete" least="developer" refusal={missing} look="danger" onClick={() => setOpen("delete")} />
        </div>
      </div>
      <div className="stack">
        <Figures stream={stream} />
        <div className={mayPost ? "beside" : undefined}>
          <LiveRecords name={name} />
          {mayPost && <Panel title="Post records"><PostBox stream={name} /></Panel>}
        </div>
        <Panel title="With curl">
          <div className="stack">
            {mayPost && <Copyable what="the command to post records" text={`curl -H "Authorization: Bearer $TOKEN" --data-binary @records.txt ${url}`} />}
            <Copyable what="the command to follow the stream" text={`curl -H "Authorization: Bearer $TOKEN" -N "${url}?follow=true"`} />
          </div>
        </Panel>
      </div>
      {open === "token" && <NewTokenDialog stream={name} onClose={close} />}
      {open === "retention" && stream !== undefined && <RetentionDialog stream={stream} onClose={close} />}
      {open === "delete" && <DeleteDialog name={name} onClose={close} />}
    </>
  );
}

function Figures({ stream }: { stream: StreamInfo | undefined }) {
  return (
    <dl className="stats" style={{ margin: 0 }}>
      <Stat label="Records" testid="stat-stored">{formatCount(stream && stream.next - stream.first)}</Stat>
      <Stat label="Next record number">{formatCount(stream?.next)}</Stat>
      <Stat label="Size">{formatBytes(stream?.bytes)}</Stat>
      <Stat label="Retention" testid="stat-retention">{stream === undefined ? "–" : writeSpan(stream["retention-ms"])}</Stat>
    </dl>
  );
}

function LiveRecords({ name }: { name: string }) {
  const [paused, setPaused] = useState(false);
  const { records, live, error } = useTail(name, paused);
  const [tone, state] = paused ? ["mute", "Paused"] : live ? ["ok", "Following"] : ["warn", "Connecting"];
  const aside = (
    <>
      <span className="connection" role="status" data-testid="tail"><span className={`dot tone-${tone}`} aria-hidden="true" /> {state}</span>
      <Button variant="default" onClick={() => setPaused(!paused)}>{paused ? "Follow" : "Pause"}</Button>
    </>
  );
  return (
    <Panel title="Newest records" aside={aside} flush>
      {error !== null && <p className="partline refusal wrap-anywhere" role="alert">{error}</p>}
      {records.length === 0
        ? <Notice title="No records">The newest {TAIL_RECORDS} appear here as they arrive.</Notice>
        : <Records label="Records" records={records} follow />}
    </Panel>
  );
}
