import type { Functions, Json } from "./index.js";

/** The settings of a run. */
export interface RunOptions {
  /** The application's arguments. */
  args?: string[];
  /** The records of each source, by its name. */
  inputs?: Record<string, { text: string[] } | { json: Json[] } | { csv: string[][] }>;
  parallelism?: number;
  /** A seed for discarding instances at random. Discarding must not change the results. */
  discardInstances?: number;
  /** The names of the sinks whose rows are returned. */
  sinks: string[];
}

/**
 * Runs an application until its input ends, without a cluster. Its functions run in this process. The program
 * `millrace`, which has to be on the path, does everything else. Returns the rows of each sink, as text.
 */
export function run(functions: Functions, options: RunOptions): Promise<Record<string, string[]>>;
