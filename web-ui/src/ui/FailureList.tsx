/** A compact list of failures, each with a link to its job. */
import type { ReactElement } from "react";
import type { JobFailure } from "../api/types";
import { parseFailure } from "../format/failure";
import { formatAgo } from "../format/times";
import { Link } from "../router";
import { Notice } from "./states";
import { useNow } from "./useNow";

export type ListedFailure = Omit<JobFailure, "tenant"> & { tenant?: string };

export function FailureList({ failures, showsTenants = false }: { failures: readonly ListedFailure[]; showsTenants?: boolean }): ReactElement {
  const now = useNow();
  if (failures.length === 0) return <Notice title="No failures">Jobs that fail, or restart after a failure, appear here.</Notice>;

  return (
    <ol className="failures">
      {failures.map(({ tenant, jid, "job-name": name, code, message, timestamp }, index) => (
        <li key={index}>
          <div className="row">
            <Link to={["job", jid, "exceptions"]} query={showsTenants ? { tenant } : {}} className="ellipsis">{showsTenants ? `${tenant} / ${name}` : name}</Link>
            <span className="badge tone-bad">{code}</span>
            <span className="dim small nowrap">{formatAgo(timestamp, now)}</span>
          </div>
          <p className="clamp">{parseFailure(message, code).cause}</p>
        </li>
      ))}
    </ol>
  );
}
