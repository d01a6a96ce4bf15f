import { describe, expect, it } from "vitest";
import type { FiguresEvent, IoFigures, JobDetails, ListedJob } from "../api/types";
import { figuresBetween, HISTORY_POINTS_MAX, pushFigures } from "./figures";
import { applyJobs, rateOf, selectJobs } from "./jobs";

const TASKS: ListedJob["tasks"] = {
  total: 1, created: 0, scheduled: 0, deploying: 0, initializing: 0, running: 1, finished: 0, canceling: 0, canceled: 0, failed: 0, reconciling: 0,
};

function job(jid: string, start: number, more: Partial<ListedJob> = {}): ListedJob {
  return {
    jid, name: `job ${jid}`, "start-time": start, "end-time": -1, duration: 0, state: "RUNNING",
    "last-modification": start, jobType: "STREAMING", schedulerType: "Default", "pending-operators": 0, tasks: TASKS, ...more,
  };
}

describe("the list of jobs", () => {
  const ids = (list: { jobs: ListedJob[] }) => list.jobs.map((entry) => entry.jid);

  it("begins with the first event, newest first", () => {
    expect(ids(applyJobs(undefined, { jobs: [job("a", 1), job("b", 2)] }))).toEqual(["b", "a"]);
  });

  it("takes changes in, and lets go of what was removed", () => {
    const list = applyJobs(undefined, { jobs: [job("a", 1), job("b", 2), job("c", 3)] });
    const next = applyJobs(list, { jobs: [job("a", 1, { state: "FAILED" }), job("d", 4)], removed: ["b"] });
    expect(ids(next)).toEqual(["d", "c", "a"]);
    expect(next.jobs[2]?.state).toBe("FAILED");
    expect(list.jobs[2]?.state).toBe("RUNNING");
  });

  it("is filtered by name, id and state, and sorted either way", () => {
    const jobs = [job("c", 3, { name: "Zeta" }), job("b", 2, { name: "alpha", state: "FAILED", "end-time": 50 }), job("a", 1)];
    expect(selectJobs(jobs, "failed", { key: "start-time", descending: true }, 100).map((found) => found.jid)).toEqual(["b"]);
    expect(selectJobs(jobs, " ALPHA ", { key: "name", descending: false }, 100)).toHaveLength(1);
    expect(selectJobs(jobs, "", { key: "name", descending: false }, 100).map((found) => found.jid)).toEqual(["b", "a", "c"]);
    expect(selectJobs(jobs, "", { key: "duration", descending: true }, 100).map((found) => found.jid)).toEqual(["a", "c", "b"]);
  });

  it("does not count a job that a repair has ended as failed", () => {
    const jobs = [job("a", 1, { state: "FAILED" }), job("b", 2, { state: "FAILED", "ended-on-request": true })];
    const matching = (text: string) => selectJobs(jobs, text, { key: "state", descending: false }, 0).map((found) => found.jid);
    expect([matching("failed"), matching("ended"), matching("")]).toEqual([["a"], ["b"], ["b", "a"]]);
  });

  it("says what jobs read together, as far as they are known", () => {
    const rate = (value: number | null) => job("a", 1, { "records-per-second": value });
    expect(rateOf([])).toBe(0);
    expect(rateOf([rate(null), job("b", 2)])).toBeNull();
    expect(rateOf([rate(30), rate(null), rate(12)])).toBe(42);
    expect(selectJobs([rate(null), rate(3), rate(0)], "", { key: "rate", descending: true }, 0).map((found) => found["records-per-second"])).toEqual([3, 0, null]);
  });
});

const NOTHING: IoFigures = {
  "read-bytes": 0, "read-bytes-complete": true, "write-bytes": 0, "write-bytes-complete": true,
  "read-records": 0, "read-records-complete": true, "write-records": 0, "write-records-complete": true,
  "accumulated-backpressured-time": 0, "accumulated-idle-time": 0, "accumulated-busy-time": 0,
};

function look(now: number, metrics: Partial<IoFigures>, running = 2): JobDetails {
  const vertex = { id: "v", name: "v", parallelism: 2, tasks: { RUNNING: running }, metrics: { ...NOTHING, ...metrics } };
  return { jid: "j", now, vertices: [vertex], plan: { nodes: [{ id: "v" }] } } as unknown as JobDetails;
}

describe("figures", () => {
  it("are what happened between two looks, over all subtasks", () => {
    const before = look(1_000, { "write-records": 100, "accumulated-busy-time": 500 });
    const after = look(3_000, { "write-records": 700, "accumulated-busy-time": 2_500, "accumulated-idle-time": 9_999 });
    const event = figuresBetween(before, after);
    expect(event?.vertices.v).toMatchObject({ recordsOutPerSecond: 300, busy: 0.5, idle: 1, recordsOut: 700 });
  });

  it("are never negative where an attempt began anew, and none where nothing runs", () => {
    const event = figuresBetween(look(1_000, { "write-records": 900 }), look(2_000, { "accumulated-busy-time": 5 }, 0));
    expect(event?.vertices.v).toMatchObject({ recordsOutPerSecond: 0, busy: 0 });
  });

  it("need two looks that are apart", () => {
    expect(figuresBetween(look(1_000, {}), look(1_100, {}))).toBeNull();
    expect(figuresBetween(look(1_000, {}), { ...look(3_000, {}), jid: "other" })).toBeNull();
  });

  it("are kept for a while, and time never goes back", () => {
    let history: readonly FiguresEvent[] = [];
    for (let at = 1; at <= HISTORY_POINTS_MAX + 5; at += 1) history = pushFigures(history, { timestamp: at, vertices: {} });
    expect(history).toHaveLength(HISTORY_POINTS_MAX);
    expect(history[0]?.timestamp).toBe(6);
    expect(pushFigures(history, { timestamp: 3, vertices: {} })).toBe(history);
    expect(pushFigures(history, { timestamp: HISTORY_POINTS_MAX + 5, vertices: {} })).toHaveLength(HISTORY_POINTS_MAX);
  });
});
