/** Runs a script, and follows its query. Invariant: a query that nobody follows is cancelled, but a job that inserts never. */
import { getJson, sendJson } from "../../api/client";
import { hasStatus } from "../../api/errors";
import type { SqlChanges, SqlDescription, SqlRequest, SqlStarted } from "../../api/types";
import { requestUrl, tenantHeaders } from "../../api/urls";
import { parseExactly } from "../../format/exactJson";
import { formatCount } from "../../format/numbers";
import { cellOf, CHARS_MAX, ResultTable, type Row, ROWS_MAX } from "./table";

/** How long the cluster waits for changes before it answers without any. */
const WAIT_MS = 5000;
const DRAW_MS_MIN = 200;
/** Pause between requests, which keeps the page responsive. */
const PAUSE_MS = 50;
const RETRY_MS = 1000;
const RETRIES_MAX = 10;

const TOO_LARGE = `The table has more than ${formatCount(ROWS_MAX)} rows or ${CHARS_MAX / 1e6} MB, so the query was cancelled. `
  + "Add a WHERE or a LIMIT, or insert the rows into a table.";

export interface Run {
  state: "planning" | "planned" | "running" | "finished" | "cancelled" | "failed";
  description?: SqlDescription;
  job?: string;
  warnings?: string[];
  rows?: Row[];
  dropped?: number;
  failure?: string;
}

type Report = (change: Partial<Run>) => void;

const sleep = (ms: number) => new Promise((done) => setTimeout(done, ms));

export async function runScript(request: SqlRequest, plansOnly: boolean, signal: AbortSignal, report: Report): Promise<void> {
  // Only a check tells the place of a mistake.
  const description = await sendJson<SqlDescription>("POST", "/sql/check", request);
  const runs = description.outcome === "query" || description.outcome === "insert" || description["changes-catalog"];
  if (plansOnly || !runs || signal.aborted) return report({ state: "planned", description });
  report({ description });
  const { jobid: job, warnings, rows } = await sendJson<SqlStarted>("POST", "/sql/run", request);
  const rowOf = (json: string, id: number): Row => ({ id, cells: (parseExactly(json) as unknown[]).map(cellOf) });
  if (!job) return report({ state: "finished", warnings, rows: rows?.map(rowOf) ?? [] });
  if (description.outcome === "insert") return report({ state: "finished", job, warnings });
  report({ state: "running", job, warnings, rows: [] });
  await follow(job, new ResultTable(description), signal, report);
}

async function follow(job: string, table: ResultTable, signal: AbortSignal, report: Report): Promise<void> {
  let hasEnded = false;
  const cancel = () => {
    // If this request is lost, the cluster cancels the query after a minute.
    if (!hasEnded) fetch(requestUrl(`/jobs/${job}?mode=cancel`), { method: "PATCH", headers: tenantHeaders(), keepalive: true }).catch(() => {});
    hasEnded = true;
  };
  let timer: number | undefined;
  const draw = () => {
    timer = undefined;
    report({ rows: table.rows(), dropped: table.dropped });
  };
  signal.addEventListener("abort", cancel);
  try {
    for (let from = 0; !signal.aborted && !hasEnded && !table.hasReachedLimit; await sleep(PAUSE_MS)) {
      const { changes, next, end } = await changesOf(job, from, signal);
      table.apply(changes);
      if (table.isTooLarge) throw new Error(TOO_LARGE);
      if (changes.length > 0) timer ??= window.setTimeout(draw, from === 0 ? 0 : DRAW_MS_MIN);
      hasEnded ||= end;
      from = next;
    }
    report({ state: "finished" });
  } catch (error) {
    if (!hasStatus(error, 410)) throw error;
    report({ state: "cancelled" });
  } finally {
    window.clearTimeout(timer);
    draw();
    cancel();
  }
}

async function changesOf(job: string, from: number, signal: AbortSignal): Promise<SqlChanges> {
  for (let retries = 0; ; retries++) {
    try {
      return await getJson<SqlChanges>(`/jobs/${job}/changes?from=${from}&wait-ms=${WAIT_MS}`);
    } catch (error) {
      if (signal.aborted || retries === RETRIES_MAX || ![0, 429, 503].some((status) => hasStatus(error, status))) throw error;
      await sleep(RETRY_MS);
    }
  }
}
