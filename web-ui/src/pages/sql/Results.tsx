/** What a run has given: the table of a query, an answer, a job that inserts, or a failure. */
import { useJob } from "../../api/queries";
import { formatCount } from "../../format/numbers";
import { POLL_MS } from "../../live/useStreams";
import { Link } from "../../router";
import { JobWarnings } from "../../ui/DataWarnings";
import { FailureText } from "../../ui/FailureText";
import { Panel, StateBadge } from "../../ui/parts";
import { Notice } from "../../ui/states";
import { ResultChart } from "./ResultChart";
import { Rows } from "./Rows";
import type { Run } from "./run";

const STATES: Partial<Record<Run["state"], [tone: string, label: string]>> = {
  planning: ["warn", "Starting"],
  running: ["ok", "Running"],
  finished: ["info", "Complete"],
  cancelled: ["mute", "Cancelled"],
  failed: ["bad", "Failed"],
};

export function Results({ run }: { run: Run }) {
  const { job, description } = run;
  const inserts = job !== undefined && description?.outcome === "insert";
  const [tone, label] = inserts ? ["ok", "Submitted"] : STATES[run.state] ?? ["mute", "No job"];
  const aside = (
    <>
      {job !== undefined && <Link to={["job", job]} className="small" {...(inserts ? {} : { target: "_blank" })}>{inserts ? "Open the job" : "Open the job in a new tab"}</Link>}
      <span className="connection" role="status" data-testid="sql-state"><span className={`dot tone-${tone}`} aria-hidden="true" /> {label}</span>
    </>
  );
  return (
    <Panel title="Results" aside={aside} flush>
      {run.warnings?.map((warning) => <p key={warning} className="partline wrap-anywhere">Warning: {warning}</p>)}
      {job !== undefined && <JobWarnings job={job} shown={run.warnings ?? []} />}
      {inserts ? <JobState job={job}>The job keeps running when you leave this page.</JobState> : <Outcome run={run} />}
      {inserts && !description.bounded && (
        <p className="partline dim small">
          Running the script again starts a second job. To resume this one, stop it with a savepoint, and begin the script
          with <code>SET 'execution.state-recovery.path' = '…';</code>
        </p>
      )}
    </Panel>
  );
}

function Outcome({ run }: { run: Run }) {
  const { state, description, job, rows, dropped = 0 } = run;
  if (state === "failed") return <div className="partline refusal" role="alert"><FailureText text={run.failure ?? ""} /></div>;
  if (state === "planning") return <Notice title="Planning" busy>The first statement takes longer, since the cluster compiles the SQL runtime.</Notice>;
  if (description?.outcome === "declared") return <Notice title="The declarations are valid">They are not stored. Add a SELECT or an INSERT after them.</Notice>;
  if (description?.outcome === "catalog" && state === "finished") return <Notice title="The catalog has changed"><Link to={["tables"]}>All tables</Link></Notice>;
  if (description?.outcome === "answer") return <Rows columns={description.columns} rows={description.rows.map((cells, id) => ({ id, cells }))} />;
  if (description === undefined || rows === undefined) return <Notice title="Nothing has run" />;
  const isTail = !description.bounded && !description.updating && description.order.length === 0;
  return (
    <>
      <Rows columns={description.columns} rows={isTail ? [...rows].reverse() : rows} />
      {state === "running" && job !== undefined && rows.length === 0 ? <JobState job={job}>No rows yet.</JobState> : (
        <p className="partline dim small" data-testid="sql-count">
          {formatCount(rows.length + dropped)} {rows.length + dropped === 1 ? "row" : "rows"}{state !== "finished" && " so far"}{isTail && ", newest first"}.
          {dropped > 0 && ` The page keeps the last ${formatCount(rows.length)}.`}
        </p>
      )}
      <ResultChart columns={description.columns} rows={rows} />
    </>
  );
}

function JobState({ job, children }: { job: string; children: string }) {
  const details = useJob(job, POLL_MS).data;
  const waitingFor = details?.["waiting-for"];
  return <p className="partline row dim">{details && <StateBadge state={details.state} />} {waitingFor ? `Waiting: ${waitingFor}` : children}</p>;
}
