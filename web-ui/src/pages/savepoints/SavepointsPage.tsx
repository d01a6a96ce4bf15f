/** The tenant's savepoints, and the checkpoints that ended jobs have left. */
import { useState } from "react";
import { sendJson } from "../../api/client";
import { useJobs, usePath } from "../../api/queries";
import { useMay } from "../../api/session";
import type { SavepointInfo, SavepointList } from "../../api/types";
import { linkUrl, pathOf } from "../../api/urls";
import { formatBytes } from "../../format/numbers";
import { formatDateTime } from "../../format/times";
import { Link } from "../../router";
import { RowButton } from "../../ui/ActionButton";
import { FormDialog } from "../../ui/FormDialog";
import { Panel } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";
import { Table, type TableColumn } from "../../ui/Table";
import { UploadButton } from "../../ui/UploadButton";
import { usePageTitle } from "../../ui/usePageTitle";
import { useUpload } from "../../ui/useUpload";

const POLL_MS = 10_000;

const kindOf = (savepoint: SavepointInfo) => (savepoint["is-checkpoint"] ? "checkpoint" : "savepoint");

const COLUMNS: TableColumn<SavepointInfo>[] = [
  { label: "Id", cell: ({ id, location }) => <code title={location}>{id}</code> },
  { label: "Kind", cell: kindOf },
  { label: "Job", cell: ({ job }) => <Writer id={job ?? null} /> },
  { label: "Size", numeric: true, cell: ({ bytes }) => formatBytes(bytes) },
  { label: "Created", numeric: true, cell: (savepoint) => formatDateTime(savepoint["created-at"]) },
  { label: "Expires", numeric: true, cell: ({ "expires-at": at }) => (at == null ? "never" : formatDateTime(at)) },
];

export default function SavepointsPage() {
  usePageTitle("Savepoints");
  const found = usePath<SavepointList>("/savepoints", { pollMs: POLL_MS });
  const mayChange = useMay("developer");
  const upload = useUpload();
  const [doomed, setDoomed] = useState<SavepointInfo | null>(null);
  const actions = (savepoint: SavepointInfo) => (
    <>
      <Link to={["submit"]} query={{ savepoint: savepoint.location }} aria-label={`Start a job from ${savepoint.id}`}>Start a job</Link>
      <Link to={["savepoints", savepoint.id]} aria-label={`State of ${savepoint.id}`}>State</Link>
      {!savepoint["is-checkpoint"] && <a href={linkUrl(pathOf("savepoints", savepoint.id))} download={`${savepoint.id}.zip`} aria-label={`Download ${savepoint.id}`}>Download</a>}
      <RowButton label="Delete" of={savepoint.id} onClick={() => setDoomed(savepoint)} />
    </>
  );
  const aside = <UploadButton label="Upload a savepoint" accept=".zip" onFiles={([file]) => file !== undefined && void upload("POST", "/savepoints", file)} />;
  const empty = <Notice title="No savepoints yet">Take one on a job's page, or upload an archive that you have downloaded from another cluster.</Notice>;
  return (
    <>
      <div className="pagehead"><h1>Savepoints</h1></div>
      <Panel title="Savepoints and retained checkpoints" aside={aside} flush>
        <Shown of={found} what="Savepoints">
          {({ savepoints }) => <Table label="Savepoints" columns={COLUMNS} rows={savepoints} rowKey={({ id }) => id}
            searchText={(savepoint) => `${savepoint.id} ${savepoint["job-name"] ?? ""}`} actions={mayChange ? actions : undefined} empty={empty} />}
        </Shown>
      </Panel>
      {doomed !== null && (
        <FormDialog title={`Delete the ${kindOf(doomed)}?`} confirm={`Delete the ${kindOf(doomed)}`} danger onClose={() => setDoomed(null)}
          send={() => sendJson("DELETE", pathOf("savepoints", doomed.id))}>
          <p className="wrap-anywhere"><strong>{doomed.id}</strong> is permanently deleted, and no job can start from it. A job that has started
            from it needs it until its own first checkpoint.</p>
        </FormDialog>
      )}
    </>
  );
}

/** The job may have left the history, or have run in another cluster. */
function Writer({ id }: { id: string | null }) {
  const job = useJobs().data?.jobs.find(({ jid }) => jid === id);
  return job === undefined ? <code className="dim">{id ?? "not known"}</code> : <Link to={["job", job.jid]}>{job.name}</Link>;
}
