/** Types of the REST API: the types generated from the OpenAPI document, and the types that the document lacks. */
import type { JobSummary, SessionInfo, VertexRequirements } from "./schema";

export type * from "./schema";

/** Progress of an asynchronous operation, such as a savepoint, a stop or an upgrade. */
export interface OperationStatus<Outcome> {
  status: { id: "IN_PROGRESS" | "COMPLETED" };
  operation?: Outcome | null;
}

export type Role = SessionInfo["role"];

/** Body of `PUT /jobs/:id/resource-requirements`, by vertex. */
export type ResourceRequirements = Record<string, VertexRequirements>;

/** A job in the list that events keep current. */
export interface ListedJob extends JobSummary {
  /** Records per second that the job reads from its sources. Null until known; absent if the list was polled. */
  "records-per-second"?: number | null;
}

export interface ListedJobs {
  jobs: ListedJob[];
}

/** An update of the job list. The first event holds all jobs; later events hold only changes. */
export interface JobsEvent extends ListedJobs {
  removed?: string[];
}

/**
 * Current rates of a vertex. Shares of time are from 0 to 1 over all its subtasks; the watermark is in milliseconds of
 * event time.
 */
export interface VertexRates {
  busy: number;
  backPressured: number;
  idle: number;
  recordsInPerSecond: number;
  recordsOutPerSecond: number;
  /** Records read per second, by producing vertex; absent if the rates are derived from successive polls. */
  recordsInPerSecondFrom?: Record<string, number>;
  bytesInPerSecond: number;
  bytesOutPerSecond: number;
  recordsIn: number;
  recordsOut: number;
  watermark: number | null;
}

/** An event of a job's vertices. */
export interface FiguresEvent {
  timestamp: number;
  vertices: Record<string, VertexRates>;
}
