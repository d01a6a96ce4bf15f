/** What the probes of a JobManager or TaskManager have found. */
import type { ProcessHealth } from "../api/types";
import { plural } from "../format/numbers";

type Health = ProcessHealth | null | undefined;

/** Names the worst problem in a word or two. */
export function HealthBadge({ health }: { health: Health }) {
  if (health == null) return <span className="dim">not known</span>;
  if (health.problems.length === 0) return <span className="badge tone-ok">HEALTHY</span>;

  let label = "CHECK";
  if (!health["reaches-storage"]) label = "NO STORAGE";
  else if (health.unreachable.length > 0) label = plural(health.unreachable.length, "broken link").toUpperCase();
  return <span className="badge tone-bad" title={health.problems.join(". ")}>{label}</span>;
}

export function formatSkew(health: Health): string {
  const ms = health?.["clock-skew-ms"];
  if (ms == null) return "–";
  return `${ms > 0 ? "+" : ""}${ms} ms`;
}

/** Maximum number of processes that get a banner. When the storage itself is down, all have the same problem. */
const BANNERS_MAX = 5;

/** One banner for each process that has a problem. */
export function HealthProblems({ processes }: { processes: readonly { name: string; health: Health }[] }) {
  const unhealthy = processes.filter(({ health }) => health != null && health.problems.length > 0);
  const more = unhealthy.length - BANNERS_MAX;
  return (
    <>
      {unhealthy.slice(0, BANNERS_MAX).map(({ name, health }) => (
        <p key={name} className="banner tone-bad wrap-anywhere" role="status"><strong>{name}:</strong> {health?.problems.join(". ")}.</p>
      ))}
      {more > 0 && <p className="dim">And {more} more.</p>}
    </>
  );
}
