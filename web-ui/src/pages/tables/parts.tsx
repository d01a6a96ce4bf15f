/** What the list of the catalog and the page of an object share. */
import { Fragment } from "react";
import type { TableJob } from "../../api/types";
import { formatAgo } from "../../format/times";
import { Link } from "../../router";
import { StateBadge } from "../../ui/parts";
import { useNow } from "../../ui/useNow";

export function Names({ names }: { names: readonly string[] }) {
  if (names.length === 0) return <span className="dim">Nothing</span>;
  return names.map((name, at) => <Fragment key={name}>{at > 0 && ", "}<Link to={["table", name]}>{name}</Link></Fragment>);
}

export function FillingJob({ job, suspended = false }: { job: TableJob; suspended?: boolean }) {
  if (suspended) return <StateBadge state="SUSPENDED" />;
  if (!job.jobid || !job.status) return <span className="dim">{job.error ? "Not started" : "None"}</span>;
  return <Link to={["job", job.jobid]}><StateBadge state={job.status} /></Link>;
}

export function Freshness({ job }: { job: TableJob }) {
  return formatAgo(job["completed-at"], useNow());
}
