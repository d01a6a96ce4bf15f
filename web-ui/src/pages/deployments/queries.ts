/** What the pages of one named job load. */
import { useQuery } from "@tanstack/react-query";
import { getJson } from "../../api/client";
import { deploy, DEPLOYMENT_POLL_MS, deploymentPath, type NewVersion } from "../../api/deployments";
import { usePath } from "../../api/queries";
import { useMay } from "../../api/session";
import type { DeploymentChange, DeploymentInfo, DeploymentName, DeploymentVersion, DeploymentVersions, JobDetails, VersionCode } from "../../api/types";

/** A named job with its history. */
export interface Deployed {
  deployment: DeploymentInfo;
  /** Newest first. */
  versions: DeploymentVersion[];
}

export function useDeployed(name: DeploymentName): { data: Deployed | undefined; error: Error | null; refetch: () => unknown } {
  const info = usePath<DeploymentInfo>(deploymentPath(name), { pollMs: DEPLOYMENT_POLL_MS });
  const history = usePath<DeploymentVersions>(deploymentPath(name, "versions"), { pollMs: DEPLOYMENT_POLL_MS });

  return {
    data: info.data && history.data && { deployment: info.data, versions: history.data.versions },
    error: info.error ?? history.error,
    refetch: () => Promise.all([info.refetch(), history.refetch()]),
  };
}

/** Returns the version that a new one starts from. */
export function baseOf(versions: DeploymentVersion[]): DeploymentVersion | undefined {
  return versions.find(({ current }) => current) ?? versions[0];
}

/** Returns whether both are one version. After a removal, the numbers start again. */
export function isSameVersion(a: VersionId | undefined, b: VersionId | undefined): boolean {
  return a?.version === b?.version && a?.jarId === b?.jarId;
}

export type VersionId = Pick<DeploymentVersion, "version" | "jarId">;

/** Throws if a change would undo a version that is newer than the one that the page shows. */
export async function checkIsLatest(name: DeploymentName, shown: DeploymentVersion | undefined): Promise<void> {
  const latest = baseOf((await getJson<DeploymentVersions>(deploymentPath(name, "versions"))).versions);
  if (!isSameVersion(latest, shown)) {
    throw new Error(`Nothing was changed, because version ${latest?.version} has been deployed meanwhile. Check its changes, and try again.`);
  }
}

/** Deploys a version that was derived from `base`. */
export async function deployOnto(name: DeploymentName, base: DeploymentVersion | undefined, version: NewVersion): Promise<DeploymentChange> {
  await checkIsLatest(name, base);
  return await deploy(name, version);
}

/** Loads nothing for a role that may not deploy, or for a deleted upload. */
export function useCode(name: DeploymentName, version: DeploymentVersion | undefined) {
  const mayRead = useMay("developer");
  return useQuery({
    // An upload's id is a digest of its content, which therefore never changes.
    queryKey: ["code", version?.jarId],
    queryFn: () => getJson<VersionCode>(deploymentPath(name, "versions", `${version?.version}`, "code")),
    enabled: mayRead && version !== undefined && !version.jarDeleted,
    staleTime: Infinity,
  });
}

export interface TextFile {
  path: string;
  text: string;
}

/** The files with which source starts come first, and then other scripts. */
const FILE_ORDER = [/^(app|index|lambda_function)\.\w+$/, /^[^/]+\.(py|[cm]?[jt]s|sql|lua|rb|php|pl|awk|jq)$/, /./];

export function textFilesOf(code: VersionCode | undefined): TextFile[] {
  const rank = ({ path }: TextFile) => FILE_ORDER.findIndex((pattern) => pattern.test(path));
  const files = (code?.files ?? []).flatMap(({ path, text }) => (text == null ? [] : { path, text }));
  return files.sort((a, b) => rank(a) - rank(b));
}

export function isEditable(code: VersionCode | undefined): boolean {
  return code?.editable === true && textFilesOf(code).length > 0;
}

export function useJobOf({ jobId }: DeploymentInfo) {
  return usePath<JobDetails>(`/jobs/${jobId}`, { enabled: jobId != null });
}

/** Returns the streams and tables at one end of a job, as `stream:NAME` or `table:NAME`. */
export function endsOf(job: JobDetails | undefined, end: "origin" | "destination"): string[] {
  const operators = job?.plan.nodes.flatMap(({ millrace }) => millrace?.operators ?? []) ?? [];
  return [...new Set(operators.flatMap((operator) => operator[end] ?? []))];
}

export function isFailing({ status, failure }: DeploymentInfo): boolean {
  return failure != null && (status === "restarting" || status === "failed");
}
