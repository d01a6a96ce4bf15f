/** What a job has written to one of its streams or tables. The cluster keeps no copy of other output. */
import { NativeSelect } from "@mantine/core";
import { type ReactElement, useState } from "react";
import { DEPLOYMENT_POLL_MS } from "../../api/deployments";
import { usePath } from "../../api/queries";
import type { JobDetails, TableList } from "../../api/types";
import { useTail } from "../../live/tail";
import { Link } from "../../router";
import { Panel } from "../../ui/parts";
import { Records } from "../../ui/Records";
import { Notice } from "../../ui/states";
import { SampleRows } from "../tables/SampleRows";

export function LatestOutput({ job }: { job: JobDetails }): ReactElement {
  const operators = job.plan.nodes.flatMap(({ millrace }) => millrace?.operators ?? []);
  const destinations = [...new Set(operators.flatMap(({ destination }) => destination ?? []))];
  const [chosen, setChosen] = useState("");
  const shown = destinations.includes(chosen) ? chosen : destinations[0];

  if (shown === undefined) {
    return (
      <Panel title="Latest output">
        <Notice title="This job writes to no stream or table">
          A preview shows what it emits for recent records. <Link to={["job", job.jid]}>Its graph</Link> shows the sinks.
        </Notice>
      </Panel>
    );
  }

  const [kind = "", name = ""] = shown.split(":");
  const aside = (
    <>
      {destinations.length > 1 && <NativeSelect aria-label="Output" data={destinations} value={shown} onChange={(event) => setChosen(event.currentTarget.value)} />}
      <Link to={[kind, name]} className="small">{kind} {name}</Link>
    </>
  );
  return (
    <Panel title="Latest output" aside={aside} flush>
      {kind === "stream" ? <StreamTail key={name} name={name} /> : <TableRows name={name} />}
    </Panel>
  );
}

function StreamTail({ name }: { name: string }): ReactElement {
  const { records, error } = useTail(name, false);
  if (error !== null) return <Notice title="The stream cannot be read" tone="bad">{error}</Notice>;
  if (records.length === 0) return <Notice title="No records yet">Output appears after each checkpoint.</Notice>;
  return <Records label="Records" records={records} follow />;
}

function TableRows({ name }: { name: string }): ReactElement {
  const table = usePath<TableList>("/tables", { pollMs: DEPLOYMENT_POLL_MS }).data?.tables.find((stored) => stored.name === name);
  return table === undefined ? <Notice title="No rows yet" /> : <SampleRows table={table} />;
}
