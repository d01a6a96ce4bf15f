/** Reads the rows of a job's `collect` sink. A request for row n makes the cluster drop the rows before n. */
import { getJson } from "../../api/client";
import type { CollectedResults } from "../../api/types";

export interface ResultPage extends CollectedResults {
  /** The number of the first row. */
  from: number;
}

/** Drops the rows before `from`. */
export async function takeResults(job: string, from: number): Promise<ResultPage> {
  return { ...await getJson<CollectedResults>(`/jobs/${job}/results?from=${from}`), from };
}

/** Returns the oldest rows that the cluster still has, and drops none. */
export async function lookAtResults(job: string): Promise<ResultPage> {
  const page = await getJson<CollectedResults>(`/jobs/${job}/results?oldest=true`);
  return { ...page, from: page.next - page.rows.length };
}
