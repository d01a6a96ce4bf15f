import type { Functions, Json } from "./index.js";

/** A Kafka record of a test. A string stands for its bytes, and any other value for its JSON. */
export interface KafkaInput {
  key?: Json;
  value?: Json;
  headers?: [string, Json][];
  topic?: string;
  partition?: number;
  timestamp?: number;
}

/** The records of a source, by their format. A `bigint` in JSON stands for a long integer. */
export type Input =
  { text: string[] } | { json: unknown[] } | { csv: string[][] } | { bytes: Uint8Array[] } | { kafka: KafkaInput[] };

/** The settings of a run. */
export interface RunOptions {
  /** The application's arguments. */
  args?: string[];
  /** The records of each source, by its name. */
  inputs?: Record<string, Input>;
  parallelism?: number;
  /** A seed for discarding instances at random. It must not change the results. The built component goes through a savepoint. */
  discardInstances?: number;
  /** Maximum number of records in one call of a function. It must not change the results either. */
  batch?: number;
  /** The status and body that each look-up gets, by its name and the record's text. Other records get 404. */
  lookups?: Record<string, Record<string, [status: number, body: string]>>;
  /** Builds the project in the current folder, and runs its component in a cluster. The default is `MILLRACE_TEST_BUILT=1`. */
  built?: boolean;
  /** Origins that the built component may send requests to, such as that of a server which the test runs. */
  origins?: string[];
  /** Overrides `values` of `millrace.toml`. */
  values?: "json" | "exact";
  /** The names of the sinks whose rows are returned. */
  sinks: string[];
}

/**
 * Runs an application until its input ends. Unless it is `built`, its functions run in this process, and the program
 * `millrace`, which has to be on the path, does everything else. Returns the rows of each sink, as text; bytes are base64.
 */
export function run(functions: Functions, options: RunOptions): Promise<Record<string, string[]>>;
