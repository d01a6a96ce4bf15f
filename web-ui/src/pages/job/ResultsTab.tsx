/** The rows of a job's `collect` sink. They have one reader, so the page takes none away unless the user agrees. */
import { Button } from "@mantine/core";
import { useQuery, useQueryClient } from "@tanstack/react-query";
import { useMemo, useState } from "react";
import { hasStatus } from "../../api/errors";
import { keys } from "../../api/keys";
import type { JobDetails } from "../../api/types";
import { formatCount, plural } from "../../format/numbers";
import { recordOf } from "../../live/records";
import { Link } from "../../router";
import { FormDialog } from "../../ui/FormDialog";
import { usePaged } from "../../ui/paged";
import { Panel } from "../../ui/parts";
import { Records } from "../../ui/Records";
import { Notice, Shown } from "../../ui/states";
import { lookAtResults, type ResultPage, takeResults } from "./results";

export function ResultsTab({ job }: { job: JobDetails }) {
  const client = useQueryClient();
  const queryKey = keys.results(job.jid);
  const found = useQuery({ queryKey, queryFn: () => lookAtResults(job.jid), gcTime: 0, refetchOnWindowFocus: false });
  const [taking, setTaking] = useState(false);
  const page = found.error === null ? found.data : undefined;
  const hasRows = page !== undefined && page.rows.length > 0;
  const aside = (
    <>
      {hasRows && <span className="dim small">{plural(page.rows.length, "row")}{page.end ? "" : " so far"}</span>}
      {hasRows && <Button variant="default" onClick={() => save(page, job.name)}>Download</Button>}
      {hasRows && !page.end && <Button variant="default" aria-haspopup="dialog" onClick={() => setTaking(true)}>Next rows</Button>}
      {page?.end !== true && <Button variant="default" loading={found.isFetching} onClick={() => void found.refetch()}>Refresh</Button>}
    </>
  );
  return (
    <Panel title="Results" aside={aside} flush>
      {hasStatus(found.error, 410)
        ? <Notice title="The results are gone">{found.error.message}</Notice>
        : <Shown of={{ data: page, error: found.error }} what="Results">{(rows) => <Rows key={rows.from} page={rows} />}</Shown>}
      {taking && page !== undefined && (
        <FormDialog title="Drop these rows and show the next?" confirm="Drop the rows" danger onClose={() => setTaking(false)}
          send={async () => client.setQueryData(queryKey, await takeResults(job.jid, page.next))}>
          <p>The cluster keeps a limited number of rows, and drops these {formatCount(page.rows.length)} permanently to make room. Download them first if you need them.</p>
          <p>If <code>millrace run</code> or another client follows this job and has not read them yet, it fails.</p>
        </FormDialog>
      )}
    </Panel>
  );
}

function Rows({ page }: { page: ResultPage }) {
  const [shown, more] = usePaged(useMemo(() => page.rows.map((row, at) => recordOf(page.from + at, row)), [page]), "rows", 500);
  return (
    <>
      {page.from > 0 && <p className="partline dim">The first {plural(page.from, "row has", "rows have")} been fetched, and the cluster no longer has {page.from === 1 ? "it" : "them"}.</p>}
      {shown.length > 0 ? <Records label="Rows" records={shown} /> : (
        <Notice title={page.end ? "No rows" : "No rows yet"}>
          This tab shows what the job sends to its collect sink. Other output is in its <Link to={["streams"]}>streams</Link> or <Link to={["files"]}>files</Link>.
        </Notice>
      )}
      {more}
    </>
  );
}

function save({ rows, from }: ResultPage, name: string): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob(rows.map((row) => `${row}\n`)));
  link.download = `${name}-${from}.txt`;
  link.click();
  URL.revokeObjectURL(link.href);
}
