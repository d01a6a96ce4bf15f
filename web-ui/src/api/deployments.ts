/** Requests about named jobs. */
import { bundleForm } from "./bundleForm";
import { sendForm, sendJson } from "./client";
import type { DeploymentChange, DeploymentName, DeploymentVersion, RollbackRequest, TestResult, VersionPreview } from "./types";
import { pathOf } from "./urls";

/** Named jobs are read from the cluster's storage, where each request may cost money. */
export const DEPLOYMENT_POLL_MS = 10_000;

export interface NewVersion extends Pick<DeploymentVersion, "args" | "env" | "options" | "parallelism" | "generation"> {
  /** The code and the files that it reads, or the id of an earlier upload. */
  code: File[] | string;
  /** With an earlier upload: files that replace those of the same path. */
  files?: File[];
  cleanup: boolean;
  dropsState?: boolean;
  refreshesSecrets?: boolean;
}

/** The input of a test or a preview. Each text has one record on each line. */
export interface Sample {
  records: string;
  /** The uid of the source that reads the records, if the code has several. */
  source: string | undefined;
  /** Responses for the code's lookups. */
  answers: string;
}

export function deploymentPath({ name, owner }: DeploymentName, ...rest: string[]): string {
  const query = owner == null ? "" : `?owner=${encodeURIComponent(owner)}`;
  return pathOf("deployments", name, ...rest) + query;
}

function versionForm(version: NewVersion): FormData {
  const { code, files = [], args, env, options, parallelism, generation, cleanup, dropsState = false, refreshesSecrets = false } = version;
  const form = typeof code === "string" ? new FormData() : bundleForm(code, "code");
  // A browser would turn the line breaks of a string into CRLF, but leaves a Blob unchanged.
  const add = (field: string, value: string | number | boolean) => form.append(field, new Blob([`${value}`]));

  if (typeof code === "string") add("jar-id", code);
  for (const file of files) {
    // A browser would escape these characters, and so add another file instead of replacing this one.
    if (/["\r\n]/.test(file.name)) throw new Error(`A browser cannot send the name ${file.name}. Upload a ZIP archive with this file instead.`);
    form.append("file", file, file.name);
  }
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

function sampleForm(version: NewVersion, { records, source, answers }: Sample): FormData {
  const form = versionForm(version);
  if (records !== "") form.append(source === undefined ? "input" : `input.${source}`, new Blob([records]));
  if (answers !== "") form.append("answers", new Blob([answers]));
  return form;
}

export async function testVersion(name: DeploymentName, version: NewVersion, sample: Sample): Promise<TestResult> {
  return await sendForm(deploymentPath(name, "test"), sampleForm(version, sample));
}

/** Without records, it uses the job's recent ones. */
export async function preview(name: DeploymentName, version: NewVersion, sample: Sample): Promise<VersionPreview> {
  return await sendForm(deploymentPath(name, "preview"), sampleForm(version, sample));
}

export async function rollBack(name: DeploymentName, request: RollbackRequest): Promise<DeploymentChange> {
  return await sendJson("POST", deploymentPath(name, "rollback"), request);
}
