/** Shows the last failure above all tabs, where users look first if a job makes no progress. */
import type { ExceptionEntry, JobDetails } from "../../api/types";
import { plural } from "../../format/numbers";
import { formatAgo } from "../../format/times";
import { Link } from "../../router";
import { FailureText } from "../../ui/FailureText";
import { useNow } from "../../ui/useNow";
import { lastFailure } from "./failures";

interface LastFailureProps {
  job: JobDetails;
  failures: readonly ExceptionEntry[];
}

export function LastFailure({ job, failures }: LastFailureProps) {
  const now = useNow();
  const found = lastFailure(job.state, failures, now);
  if (found === null) return null;
  return (
    <div className="banner tone-bad lastfailure" role="status" data-testid="last-failure">
      <p>
        <strong>{job.state === "FAILED" ? "Failed" : "Last failed"}</strong> {formatAgo(found.newest.timestamp, now)}
        {found.times > 1 && <>, {plural(found.times, "time")} with this error</>}
      </p>
      <FailureText text={found.newest.stacktrace} />
      <Link to={["job", job.jid, "exceptions"]}>All failures</Link>
    </div>
  );
}
