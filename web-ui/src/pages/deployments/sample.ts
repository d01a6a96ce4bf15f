/** The records on which a new version is tried. */
import { useQuery } from "@tanstack/react-query";
import { getJson } from "../../api/client";
import { type NewVersion, preview, type Sample } from "../../api/deployments";
import { lastRecords } from "../../api/streams";
import type { DeploymentInfo, DeploymentName, FailedRecords, JobDetails, VersionPreview } from "../../api/types";
import { endsOf, isFailing, useJobOf } from "./queries";

const RECENT_RECORDS = 5;

/** What the sample field offers before the user types. */
export interface Suggestion {
  records: string;
  description: string;
  /** The job's sources, if a sample has to name one. */
  sources: { value: string; label: string }[];
}

/** The fields that the user has changed. */
export interface SampleEdits {
  records?: string;
  source?: string;
  answers?: string;
}

/** Returns null if no record is known, or if it cannot be written as text. */
async function failingRecord(job: string): Promise<string | null> {
  const path = `/jobs/${job}/failed-records`;
  const { total } = await getJson<FailedRecords>(`${path}?limit=0`);
  const [newest] = (await getJson<FailedRecords>(`${path}?from=${Math.max(0, total - 1)}&limit=1`)).records;
  if (newest === undefined || newest.truncated) return null;

  const { record, format } = newest.input ?? newest;
  if (format === "bytes") return null;
  // A sample has one record on each line, and JSON has line breaks only as white space.
  return format === "json" ? record.replace(/[\r\n]+/g, " ") : record;
}

async function suggest(job: JobDetails, fails: boolean): Promise<Omit<Suggestion, "sources">> {
  const failing = fails ? await failingRecord(job.jid) : null;
  if (failing !== null) return { records: failing, description: "The record on which the job fails." };

  const [stream, another] = endsOf(job, "origin").map((origin) => origin.replace("stream:", ""));
  if (stream === undefined || another !== undefined) return NOTHING;
  return { records: (await lastRecords(stream, RECENT_RECORDS)).replace(/\n$/, ""), description: `The last records of the stream ${stream}.` };
}

const NOTHING = { records: "", description: "Without any, a preview uses the job's recent records." };

export function useSuggestion(deployment: DeploymentInfo): Suggestion {
  const job = useJobOf(deployment).data;
  const found = useQuery({
    // The failure names its record only once the job has isolated it.
    queryKey: ["sample", job?.jid, deployment.failure],
    queryFn: () => (job === undefined ? NOTHING : suggest(job, isFailing(deployment))),
    placeholderData: (previous) => previous,
    refetchOnWindowFocus: false,
  });

  const heads = job?.plan.nodes.filter(({ inputs = [] }) => inputs.length === 0).flatMap(({ millrace }) => millrace?.operators[0] ?? []) ?? [];
  const sources = heads.map(({ uid, name, origin }) => ({ value: uid, label: origin ?? name }));
  return { ...(found.data ?? NOTHING), sources: sources.length > 1 ? sources : [] };
}

export function sampleOf(suggestion: Suggestion, edits: SampleEdits): Sample {
  const source = suggestion.sources.find(({ value }) => value === edits.source) ?? suggestion.sources[0];
  return { records: edits.records ?? suggestion.records, source: source?.value, answers: edits.answers ?? "" };
}

/** The cluster's own sample comes first: it has more records, and knows the source of each. */
export async function previewOn(name: DeploymentName, version: NewVersion, suggestion: Suggestion, edits: SampleEdits): Promise<VersionPreview> {
  const sample = sampleOf(suggestion, edits);
  if (edits.records !== undefined || sample.records === "") return await preview(name, version, sample);

  const onRecent = await preview(name, version, { ...sample, records: "" });
  const hadRecords = onRecent.sample.some(({ count }) => count > 0);
  return hadRecords ? onRecent : await preview(name, version, sample);
}
