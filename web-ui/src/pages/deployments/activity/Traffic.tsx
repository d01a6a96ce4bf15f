/** A job's input and output side by side. The cluster keeps a copy only of what is in its streams and tables. */
import { NativeSelect } from "@mantine/core";
import { type ReactElement, type ReactNode, useState } from "react";
import { DEPLOYMENT_POLL_MS } from "../../../api/deployments";
import { usePath } from "../../../api/queries";
import { useMay } from "../../../api/session";
import type { JobDetails, TableList } from "../../../api/types";
import { useTail } from "../../../live/tail";
import { Link } from "../../../router";
import { Panel } from "../../../ui/parts";
import { Records } from "../../../ui/Records";
import { Notice } from "../../../ui/states";
import { SampleRows } from "../../tables/SampleRows";
import { endsOf } from "../queries";
import { SendBox } from "./SendBox";

/** One of the streams or tables at an end of the job. */
interface End {
  kind: string;
  name: string;
  /** Names it, and lets the user choose another. */
  chooser: ReactNode;
}

function useEnd(label: string, ends: string[]): End | null {
  const [chosen, setChosen] = useState("");
  const shown = ends.includes(chosen) ? chosen : ends[0];
  if (shown === undefined) return null;

  const [kind = "", ...rest] = shown.split(":");
  const name = rest.join(":");
  const chooser = (
    <>
      {ends.length > 1 && <NativeSelect aria-label={label} maw="100%" data={ends} value={shown} onChange={(event) => setChosen(event.currentTarget.value)} />}
      <Link to={[kind, name]} className="small wrap-anywhere">{kind} {name}</Link>
    </>
  );
  return { kind, name, chooser };
}

export function Traffic({ job }: { job: JobDetails }): ReactElement {
  const input = useEnd("Shown input", endsOf(job, "origin"));
  const output = useEnd("Shown output", endsOf(job, "destination"));
  const maySend = useMay("operator");
  const graph = <Link to={["job", job.jid]}>Its graph</Link>;

  return (
    <>
      {input !== null && maySend && <SendBox key={input.name} stream={input.name} />}
      <div className="halves traffic">
        <Panel title="Input" aside={input?.chooser} flush>
          {input === null && <Notice title="This job reads no stream">{graph} shows the sources, and samples their records.</Notice>}
          {input !== null && <StreamTail key={input.name} name={input.name} label="Input records" empty="Events appear here as they arrive." />}
        </Panel>
        <Panel title="Output" aside={output?.chooser} flush>
          {output === null && <Notice title="This job writes to no stream or table">A preview shows what it emits for recent records. {graph} shows the sinks.</Notice>}
          {output?.kind === "stream" && <StreamTail key={output.name} name={output.name} label="Output records" empty="Output appears after each checkpoint." />}
          {output?.kind === "table" && <TableRows name={output.name} />}
        </Panel>
      </div>
    </>
  );
}

function StreamTail({ name, label, empty }: { name: string; label: string; empty: string }): ReactElement {
  const { records, error } = useTail(name, false);
  if (error !== null) return <Notice title="The stream cannot be read" tone="bad">{error}</Notice>;
  if (records.length === 0) return <Notice title="No records yet">{empty}</Notice>;
  return <Records label={label} records={records} follow />;
}

function TableRows({ name }: { name: string }): ReactElement {
  const table = usePath<TableList>("/tables", { pollMs: DEPLOYMENT_POLL_MS }).data?.tables.find((stored) => stored.name === name);
  return table === undefined ? <Notice title="No rows yet" /> : <SampleRows table={table} />;
}
