/** Shows the last failure above all tabs, where users look first if a job makes no progress. */
import type { ExceptionEntry, JobDetails } from "../../api/types";
import { plural } from "../../format/numbers";
import { formatAgo } from "../../format/times";
import { Link } from "../../router";
import { FailureText } from "../../ui/FailureText";
import { Remedies } from "../../ui/Remedies";
import { useNow } from "../../ui/useNow";
import { repair, RepairButton } from "./actions/Repair";
import { lastFailure } from "./failures";

interface LastFailureProps {
  job: JobDetails;
  failures: readonly ExceptionEntry[];
  /** Whether the open tab shows the failure, so that only its remedies are needed here. */
  isListed: boolean;
}

export function LastFailure({ job, failures, isListed }: LastFailureProps) {
  const now = useNow();
  if (job["ended-on-request"]) {
    return <p className="banner tone-info" role="status">A repair, pause or removal has ended this job, and kept its checkpoints. The REST API reports that as FAILED.</p>;
  }

  const found = lastFailure(job.state, failures, now);
  if (found === null) return null;

  // A named job changes through its deployment, which records each version.
  const jarId = job.deployment == null ? job["jar-id"] : null;
  const setOptions = jarId == null ? undefined : async (flinkConfiguration: Record<string, string>) => {
    await repair(job, { jarId, flinkConfiguration });
  };
  const { stacktrace, remedyCodes } = found.newest;
  const remedies = <Remedies job={job.jid} failure={stacktrace} remedyCodes={remedyCodes} setOptions={setOptions}><RepairButton job={job} /></Remedies>;
  if (isListed) return remedies;

  return (
    <div className="banner tone-bad lastfailure" role="status" data-testid="last-failure">
      <p>
        <strong>{job.state === "FAILED" ? "Failed" : "Last failed"}</strong> {formatAgo(found.newest.timestamp, now)}
        {found.times > 1 && <>, {plural(found.times, "time")} with this error</>}
      </p>
      <FailureText text={stacktrace} />
      {remedies}
      <Link to={["job", job.jid, "exceptions"]}>All failures</Link>
    </div>
  );
}
