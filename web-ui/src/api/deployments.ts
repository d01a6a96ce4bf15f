/** Requests about named jobs. */
import { bundleForm } from "./bundleForm";
import { sendForm, sendJson } from "./client";
import type { DeploymentChange, DeploymentName, DeploymentVersion, RollbackRequest, VersionPreview } from "./types";
import { pathOf } from "./urls";

/** Named jobs are read from the cluster's storage, where each request may cost money. */
export const DEPLOYMENT_POLL_MS = 10_000;

export interface NewVersion extends Pick<DeploymentVersion, "args" | "env" | "options" | "parallelism" | "generation"> {
  /** The code and the files that it reads, or the id of an earlier upload. */
  code: File[] | string;
  cleanup: boolean;
  dropsState?: boolean;
  refreshesSecrets?: boolean;
}

export function deploymentPath({ name, owner }: DeploymentName, ...rest: string[]): string {
  const query = owner == null ? "" : `?owner=${encodeURIComponent(owner)}`;
  return pathOf("deployments", name, ...rest) + query;
}

function versionForm(version: NewVersion): FormData {
  const { code, args, env, options, parallelism, generation, cleanup, dropsState = false, refreshesSecrets = false } = version;
  const form = typeof code === "string" ? new FormData() : bundleForm(code, "code");
  // A browser would turn the line breaks of a string into CRLF, but leaves a Blob unchanged.
  const add = (field: string, value: string | number | boolean) => form.append(field, new Blob([`${value}`]));

  if (typeof code === "string") add("jar-id", code);
  for (const arg of args) add("arg", arg);
  for (const [name, value] of Object.entries(env)) add("env", `${name}=${value}`);
  for (const [name, value] of Object.entries(options)) add("option", `${name}=${value}`);
  if (parallelism != null) add("parallelism", parallelism);
  add("generation", generation);
  add("cleanup", cleanup);
  add("allow-non-restored-state", dropsState);
  if (refreshesSecrets) add("refresh-secrets", true);
  return form;
}

export async function deploy(name: DeploymentName, version: NewVersion): Promise<DeploymentChange> {
  return await sendForm(deploymentPath(name), versionForm(version));
}

export async function preview(name: DeploymentName, version: NewVersion): Promise<VersionPreview> {
  return await sendForm(deploymentPath(name, "preview"), versionForm(version));
}

export async function rollBack(name: DeploymentName, request: RollbackRequest): Promise<DeploymentChange> {
  return await sendJson("POST", deploymentPath(name, "rollback"), request);
}
