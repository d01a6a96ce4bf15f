/** The entries of the main navigation, and who sees them. */
import { whyNot } from "../api/session";
import type { SessionInfo } from "../api/types";
import type { IconName } from "../ui/Icon";

interface Page {
  path: string;
  label: string;
  icon: IconName;
  isFor?: (session: SessionInfo) => boolean;
}

/** The tenant `default` is that of the people who run the cluster. */
const runsCluster = ({ role, tenant }: SessionInfo) => role === "admin" || tenant === "default";

export const PAGES: Page[] = [
  { path: "overview", label: "Overview", icon: "overview" },
  { path: "deployments", label: "Deployments", icon: "layers" },
  { path: "sql", label: "SQL", icon: "prompt", isFor: (session) => whyNot(session, "developer") === null },
  { path: "submit", label: "Submit", icon: "submit", isFor: (session) => whyNot(session, "developer") === null },
  { path: "tables", label: "Tables", icon: "table" },
  { path: "streams", label: "Streams", icon: "streams" },
  { path: "files", label: "Files", icon: "folder" },
  { path: "savepoints", label: "Savepoints", icon: "savepoint" },
  { path: "account", label: "Account", icon: "account" },
  { path: "tenants", label: "Tenants", icon: "tenants", isFor: ({ role }) => role === "admin" },
  { path: "taskmanagers", label: "TaskManagers", icon: "workers", isFor: runsCluster },
  { path: "jobmanagers", label: "JobManagers", icon: "leader", isFor: runsCluster },
];

/** The pages of single objects, each with the page that lists them. */
export const PARENTS: Readonly<Record<string, string>> = {
  job: "overview", deployment: "deployments", starter: "deployments", sql: "sql", table: "tables", stream: "streams", files: "files",
  taskmanager: "taskmanagers",
};

/** Returns the path that another tenant has in place of this one: no job, stream or folder is theirs too. */
export function listOf(path: string[]): string[] {
  const parent = PARENTS[path[0] ?? ""];
  return parent === undefined ? path : [parent];
}
