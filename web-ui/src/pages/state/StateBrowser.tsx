/** The state of a job or a savepoint: its operators, their largest keys, and one key's states and timers. */
import { Button, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useState } from "react";
import { getText } from "../../api/client";
import { useMay } from "../../api/session";
import type { KeySize, StatefulOperator, StateReport } from "../../api/types";
import { linkUrl } from "../../api/urls";
import { parseExactly, writeExactly } from "../../format/exactJson";
import { formatBytes } from "../../format/numbers";
import { formatDateTime } from "../../format/times";
import { href, Link, navigate, type Route } from "../../router";
import { Panel } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";
import { Table, type TableColumn } from "../../ui/Table";

/** The cluster waits for a checkpoint, and then searches it. */
const ANSWER_MS_MAX = 60_000;

/** `of` is the path of the job or savepoint in the API. */
export function StateBrowser({ of, route }: { of: string; route: Route }) {
  const mayRead = useMay("developer");
  const [operator, key] = [route.query.get("operator"), route.query.get("key")];
  const query = new URLSearchParams([...route.query].filter(([name]) => name === "operator" || name === "key"));
  const path = `${of}/state?${query.toString()}`;
  // Each request makes a job take a checkpoint, so only the user repeats it.
  const report = useQuery({
    queryKey: ["state", path],
    queryFn: async () => parseExactly(await getText(path, ANSWER_MS_MAX)) as StateReport,
    enabled: mayRead,
    staleTime: Infinity,
    gcTime: 0,
    retry: false,
  });
  if (!mayRead) return <Panel title="State"><Notice title="State is not shown">Reading state requires the developer role.</Notice></Panel>;
  const reload = <Button size="compact-sm" variant="default" loading={report.isFetching} onClick={() => void report.refetch()}>Refresh</Button>;
  return (
    <Panel title={operator === null ? "State" : `State of ${operator}`} aside={reload}>
      <div className="stack">
        {operator !== null && <KeyForm key={key} of={of} route={route} operator={operator} />}
        <Shown of={report} what="State">
          {(found) => (
            <>
              <Contents report={found} route={route} />
              <p className="dim small">
                At checkpoint {found.checkpoint}, {formatDateTime(found.takenAt)}.
                {found.keyCount != null && ` Keys with state: ${found.keyCount}.`}
                {found.truncated && " This view is truncated. Export the state to see all of it."}
              </p>
            </>
          )}
        </Shown>
      </div>
    </Panel>
  );
}

function KeyForm({ of, route, operator }: { of: string; route: Route; operator: string }) {
  const [key, setKey] = useState(route.query.get("key") ?? "");
  return (
    <form className="row" onSubmit={(event) => {
      event.preventDefault();
      navigate(href(route.path, { operator, key }));
    }}>
      <TextInput aria-label="Key" placeholder="A key, as text or JSON" value={key} onChange={(event) => setKey(event.currentTarget.value)} />
      <Button type="submit">{key === "" ? "Show the largest keys" : "Show the key"}</Button>
      <a href={linkUrl(`${of}/state/export?operator=${encodeURIComponent(operator)}`)} download="state.jsonl">Export</a>
      <Link to={route.path}>All operators</Link>
    </form>
  );
}

function Contents({ report: { operators, keys, key, states, timers }, route }: { report: StateReport; route: Route }) {
  const size = { label: "Size", numeric: true, cell: ({ bytes }: { bytes: number }) => formatBytes(bytes) };
  if (operators != null) {
    const columns: TableColumn<StatefulOperator>[] = [
      { label: "Uid", cell: ({ uid }) => <Link to={route.path} query={{ operator: uid }}>{uid}</Link> },
      { label: "States", cell: (operator) => operator.states.join(", ") },
      size,
    ];
    return <Table label="Operators" columns={columns} rows={operators} rowKey={({ uid }) => uid} empty={<Notice title="No operator has state" />} />;
  }
  if (keys != null) {
    const text = (row: KeySize) => writeExactly(row.key);
    const columns: TableColumn<KeySize>[] = [
      { label: "Key", cell: (row) => <Link to={route.path} query={{ operator: route.query.get("operator"), key: text(row) }}>{text(row)}</Link> },
      { label: "Entries", numeric: true, cell: ({ entries }) => entries },
      size,
    ];
    return <Table label="Largest keys" columns={columns} rows={keys} rowKey={text} empty={<Notice title="No key has state" />} />;
  }
  return <pre className="log">{writeExactly({ key, states, timers }, 2)}</pre>;
}
