/** The list of the tenant's streams. */
import { TextInput } from "@mantine/core";
import { useState } from "react";
import { usePath } from "../../api/queries";
import type { StreamInfo, StreamList } from "../../api/types";
import { writeSpan } from "../../format/amounts";
import { formatBytes, formatCount } from "../../format/numbers";
import { formatDateTime } from "../../format/times";
import { href, Link, navigate } from "../../router";
import { ActionButton } from "../../ui/ActionButton";
import { FormDialog } from "../../ui/FormDialog";
import { Panel } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";
import { Table, type TableColumn } from "../../ui/Table";
import { usePageTitle } from "../../ui/usePageTitle";
import { isStreamName, NAME_RULE } from "./names";

const COLUMNS: TableColumn<StreamInfo>[] = [
  { label: "Name", cell: ({ name }) => <Link to={["stream", name]}>{name}</Link> },
  { label: "Records", numeric: true, cell: ({ first, next, error }) => error ?? formatCount(next - first) },
  { label: "Size", numeric: true, cell: ({ bytes }) => formatBytes(bytes) },
  { label: "Retention", numeric: true, cell: (stream) => writeSpan(stream["retention-ms"]) },
  { label: "Created", numeric: true, cell: (stream) => formatDateTime(stream["created-at"]) },
];

export default function StreamsPage() {
  usePageTitle("Streams");
  const found = usePath<StreamList>("/streams");
  const [naming, setNaming] = useState(false);
  const empty = <Notice title="No streams yet">A stream holds records that you post over HTTP, or that a job writes. It is created on first use.</Notice>;
  return (
    <>
      <div className="pagehead"><h1>Streams</h1></div>
      <Panel title="All streams" flush aside={<ActionButton label="New stream" least="operator" look="primary" onClick={() => setNaming(true)} />}>
        <Shown of={found} what="Streams">
          {({ streams }) => <Table label="Streams" columns={COLUMNS} rows={streams} rowKey={({ name }) => name}
            searchText={({ name }) => name} empty={empty} />}
        </Shown>
      </Panel>
      {naming && <NameDialog onClose={() => setNaming(false)} />}
    </>
  );
}

function NameDialog({ onClose }: { onClose: () => void }) {
  const [name, setName] = useState("");
  return (
    <FormDialog title="New stream" confirm="Open the stream" disabled={!isStreamName(name)} send={async () => navigate(href(["stream", name]))} onClose={onClose}>
      <TextInput label="Name" description={NAME_RULE} value={name} error={name !== "" && !isStreamName(name) && "This is not a valid name."} data-autofocus
        onChange={(event) => setName(event.currentTarget.value)} />
      <p className="dim">The stream is created when you post its first record.</p>
    </FormDialog>
  );
}
