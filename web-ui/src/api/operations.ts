/** Requests that change something. Asynchronous operations are polled until they have an outcome. */
import { bundleForm } from "./bundleForm";
import { getJson, sendForm, sendJson } from "./client";
import { ApiError } from "./errors";
import type {
  BundleUploaded, CheckpointOutcome, FailureCause, OperationStatus, PlanResponse, ResourceRequirements, RunResponse, RunRequest,
  SavepointOutcome, TriggerResponse, UpgradeOutcome, UpgradeRequest,
} from "./types";

/** Poll interval of an operation, in milliseconds. */
const ASK_MS = 700;

/** After this time the page stops polling; the operation itself continues. */
const OPERATION_MS_MAX = 30 * 60_000;

const LEADER_GONE = "Another JobManager has become the leader and does not know the result. Check the job, its savepoints and the list of jobs.";

/** Waits for the outcome of an operation; keeps polling while the cluster cannot be reached. */
async function outcomeOf<T>(path: string): Promise<T> {
  const deadline = Date.now() + OPERATION_MS_MAX;
  while (Date.now() < deadline) {
    try {
      const { status, operation } = await getJson<OperationStatus<T>>(path);
      if (status.id === "COMPLETED" && operation != null) return operation;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      // A new leader does not know the operations that its predecessor started.
      if (error.status === 404) throw new ApiError(404, LEADER_GONE);
      if (!error.isUnreachable && error.status !== 502 && error.status !== 503) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, ASK_MS));
  }
  throw new ApiError(0, "The operation has taken longer than half an hour. The page no longer checks it.");
}

function refuse(cause: FailureCause | null | undefined): void {
  if (cause != null) throw new ApiError(409, cause["stack-trace"]);
}

export async function cancelJob(job: string): Promise<void> {
  await sendJson("PATCH", `/jobs/${job}?mode=cancel`);
}

/** Returns the folder, or undefined if it is empty: then the cluster's configuration applies. */
export function folder(text: string): string | undefined {
  return text.trim() === "" ? undefined : text.trim();
}

/** Takes a savepoint while the job continues; returns the savepoint's location. */
export async function takeSavepoint(job: string, target: string): Promise<string> {
  const body = { "target-directory": folder(target), "cancel-job": false };
  const { "request-id": id } = await sendJson<TriggerResponse>("POST", `/jobs/${job}/savepoints`, body);
  return locationOf(await outcomeOf<SavepointOutcome>(`/jobs/${job}/savepoints/${id}`));
}

/** Stops the job with a savepoint; returns the savepoint's location. */
export async function stopJob(job: string, target: string, drain: boolean): Promise<string> {
  const body = { targetDirectory: folder(target), drain };
  const { "request-id": id } = await sendJson<TriggerResponse>("POST", `/jobs/${job}/stop`, body);
  return locationOf(await outcomeOf<SavepointOutcome>(`/jobs/${job}/savepoints/${id}`));
}

function locationOf(outcome: SavepointOutcome): string {
  refuse(outcome["failure-cause"]);
  return outcome.location ?? "";
}

/** Takes a checkpoint now; returns its id. */
export async function takeCheckpoint(job: string): Promise<number | undefined> {
  const { "request-id": id } = await sendJson<TriggerResponse>("POST", `/jobs/${job}/checkpoints`, {});
  const outcome = await outcomeOf<CheckpointOutcome>(`/jobs/${job}/checkpoints/${id}`);
  refuse(outcome.failureCause);
  return outcome.checkpointId ?? undefined;
}

export async function rescaleJob(job: string, requirements: ResourceRequirements): Promise<void> {
  await sendJson("PUT", `/jobs/${job}/resource-requirements`, requirements);
}

export async function upgradeJob(job: string, request: UpgradeRequest): Promise<UpgradeOutcome> {
  const { "request-id": id } = await sendJson<TriggerResponse>("POST", `/jobs/${job}/upgrade`, request);
  const outcome = await outcomeOf<UpgradeOutcome>(`/jobs/${job}/upgrade/${id}`);
  refuse(outcome.failureCause);
  return outcome;
}

/** Uploads a bundle or program together with the files that it reads. */
export async function uploadBundle(files: File[]): Promise<{ id: string; warnings: string[] }> {
  const { filename, warnings = [] } = await sendForm<BundleUploaded>("/jars/upload", bundleForm(files));
  return { id: filename.split("/").at(-1) ?? filename, warnings };
}

export async function deleteBundle(bundle: string): Promise<void> {
  await sendJson("DELETE", `/jars/${encodeURIComponent(bundle)}`);
}

export async function planBundle(bundle: string, request: RunRequest): Promise<PlanResponse> {
  return await sendJson("POST", `/jars/${encodeURIComponent(bundle)}/plan`, request);
}

export async function runBundle(bundle: string, request: RunRequest): Promise<RunResponse> {
  return await sendJson("POST", `/jars/${encodeURIComponent(bundle)}/run`, request);
}
