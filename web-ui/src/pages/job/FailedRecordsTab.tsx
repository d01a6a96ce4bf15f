/** The records on which a job's code has failed, a page at a time, newest first. */
import { Button } from "@mantine/core";
import { useState } from "react";
import { usePath } from "../../api/queries";
import { useMay } from "../../api/session";
import type { FailedRecord, FailedRecords, RecordContent } from "../../api/types";
import { linkUrl, pathOf } from "../../api/urls";
import { formatDateTime } from "../../format/times";
import { Link } from "../../router";
import { KeyValues, Panel } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";

/** This many of the largest records fit into one answer. */
const PAGE_RECORDS = 8;

export function FailedRecordsTab({ job }: { job: string }) {
  const path = pathOf("jobs", job, "failed-records");
  const counted = usePath<FailedRecords>(`${path}?limit=0`);
  const total = counted.data?.total ?? 0;
  // Infinity follows the newest records.
  const [chosenEnd, setEnd] = useState(Infinity);
  const end = Math.min(chosenEnd, total);
  const from = Math.max(0, end - PAGE_RECORDS);
  const page = usePath<FailedRecords>(`${path}?from=${from}&limit=${end - from}`, { enabled: total > 0 });
  const pager = total > 0 && (
    <div className="row">
      <span className="dim small">{from + 1} to {end} of {total}</span>
      <Button size="compact-sm" variant="default" disabled={end === total} onClick={() => setEnd(end + PAGE_RECORDS < total ? end + PAGE_RECORDS : Infinity)}>Newer</Button>
      <Button size="compact-sm" variant="default" disabled={from === 0} onClick={() => setEnd(from)}>Older</Button>
    </div>
  );
  return (
    <Panel title="Failed records" aside={pager} flush>
      <Shown of={total > 0 ? page : counted} what="Failed records">
        {({ records }) => records.length === 0
          ? <Notice title="No record has failed">A record appears here when the job skips it (execution.failed-records=skip), or fails on it twice.</Notice>
          : <ol className="exceptions">{records.map((record) => <li key={record.id}><Entry record={record} /></li>).reverse()}</ol>}
      </Shown>
    </Panel>
  );
}

const readable = ({ record, printable }: RecordContent) => (printable == null ? record : `${printable} (bytes ${record})`);

function Entry({ record }: { record: FailedRecord }) {
  const mayRead = useMay("developer");
  const { id, job, uid, key, input, stack } = record;
  const parts = { Record: readable(record), Key: key, "Derived from": input && readable(input), "Read from": record.origin };
  return (
    <article className="exception">
      <div className="row">
        <span className="badge tone-bad">{record.code}</span>
        <span className="wrap-anywhere">{record.skipped ? "Skipped by" : "Failed in"} {record.operator} (uid {uid})</span>
        <time className="dim small" dateTime={new Date(record.failedAt).toISOString()}>{formatDateTime(record.failedAt)}</time>
        {mayRead && <a className="small" href={linkUrl(`${pathOf("jobs", job, "capture")}?record=${id}`)} download={`${id}.capture`}>Download a capture</a>}
        {mayRead && key != null && <Link className="small" to={["job", job, "state"]} query={{ operator: uid, key }}>State of the key</Link>}
      </div>
      <p className="wrap-anywhere message">{record.error}</p>
      <KeyValues entries={Object.entries(parts).filter(([, text]) => text != null).map(([label, text]) => [label, <code key={label} className="args">{text}</code>])} />
      {stack.length > 0 && (
        <details>
          <summary className="small">Stack trace</summary>
          <ol className="backtrace">{stack.map((frame, at) => <li key={at}>{frame}</li>)}</ol>
        </details>
      )}
    </article>
  );
}
