/** A job's failures, newest first, each with the guest's backtrace, its location and concurrent failures. */
import type { ExceptionEntry, JobExceptions } from "../../api/types";
import { formatAgo, formatDateTime } from "../../format/times";
import { Link } from "../../router";
import { FailureText } from "../../ui/FailureText";
import { Panel } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";
import { useNow } from "../../ui/useNow";

interface ExceptionsTabProps {
  exceptions: { data: JobExceptions | undefined; error: Error | null; refetch: () => unknown };
}

export function ExceptionsTab({ exceptions }: ExceptionsTabProps) {
  return (
    <Shown of={exceptions} what="Exceptions">
      {({ exceptionHistory: { entries, truncated } }) => {
        const [newest, ...older] = entries;
        if (newest === undefined) return <Panel title="Exceptions"><Notice title="Nothing has failed">Failures of tasks and of the job appear here, with stack traces for user code.</Notice></Panel>;
        return (
          <div className="stack">
            <Panel title="Latest failure" testid="root-exception"><Entry entry={newest} /></Panel>
            {older.length > 0 && (
              <Panel title="Earlier failures" flush aside={truncated && <span className="dim small">older ones were dropped</span>}>
                <ol className="exceptions">
                  {older.map((entry) => <li key={`${entry.timestamp} ${entry.taskName ?? ""}`}><Entry entry={entry} /></li>)}
                </ol>
              </Panel>
            )}
          </div>
        );
      }}
    </Shown>
  );
}

function Entry({ entry }: { entry: ExceptionEntry }) {
  const now = useNow();
  const concurrent = entry.concurrentExceptions ?? [];
  return (
    <article className="exception">
      <div className="row">
        <span className="badge tone-bad">{entry.exceptionName.split(".").at(-1)}</span>
        <time dateTime={new Date(entry.timestamp).toISOString()}>{formatDateTime(entry.timestamp)}</time>
        <span className="dim small">{formatAgo(entry.timestamp, now)}</span>
        {entry.firstTimestamp != null && (entry.occurrences ?? 1) > 1 && <span className="small">{entry.occurrences} times since {formatDateTime(entry.firstTimestamp)}</span>}
        {entry.taskManagerId != null && <Link to={["taskmanager", entry.taskManagerId]} className="small">{entry.taskManagerId}</Link>}
      </div>
      {entry.taskName != null && <p className="dim wrap-anywhere">{entry.taskName}</p>}
      <FailureText text={entry.stacktrace} shownCode={entry.exceptionName} />
      {concurrent.length > 0 && (
        <div className="concurrent">
          <h3>Concurrent failures</h3>
          {concurrent.map((other, at) => <Entry key={at} entry={other} />)}
        </div>
      )}
    </article>
  );
}
