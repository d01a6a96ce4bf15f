/** Computes when a job, a vertex or a subtask was in each state. */
import type { SubtaskTimes } from "../../api/types";

export interface Phase {
  state: string;
  from: number;
  to: number;
}

const ENDS: ReadonlySet<string> = new Set(["FINISHED", "FAILED", "CANCELED"]);

/** Groups of states that share a colour, in the order of a job's life. */
const WORDS: readonly [string, readonly string[]][] = [
  ["waiting", ["CREATED", "SCHEDULED", "SUSPENDED"]],
  ["starting", ["INITIALIZING", "DEPLOYING", "RECONCILING"]],
  ["running", ["RUNNING"]],
  ["restarting", ["RESTARTING"]],
  ["failed", ["FAILING", "FAILED"]],
  ["cancelled", ["CANCELLING", "CANCELING", "CANCELED"]],
  ["finished", ["FINISHED"]],
];

/** Returns the legend's word for a state. */
export function wordOf(state: string): string {
  return WORDS.find(([, states]) => states.includes(state))?.[0] ?? "waiting";
}

/** Returns the legend's words for some states, without duplicates, in the order of a job's life. */
export function wordsOf(states: readonly string[]): string[] {
  const found = new Set(states.map(wordOf));
  return WORDS.map(([word]) => word).filter((word) => found.has(word));
}

/**
 * Returns the time span of each state. A state lasts until the next state begins. The last state lasts until now,
 * unless it is terminal. States that were never reached have the timestamp 0.
 */
export function phasesOf(timestamps: Readonly<Record<string, number>>, now: number): Phase[] {
  const seen = Object.entries(timestamps).filter(([, at]) => at > 0).sort(([, a], [, b]) => a - b);
  return seen.map(([state, from], at) => ({ state, from, to: seen[at + 1]?.[1] ?? (ENDS.has(state) ? from : Math.max(now, from)) }));
}

/**
 * Returns when a vertex's first subtask reached each state. A terminal state begins only when the last subtask has
 * ended.
 */
export function vertexTimestamps(subtasks: readonly Pick<SubtaskTimes, "timestamps">[]): Record<string, number> {
  const found: Record<string, number> = {};
  const over = subtasks.length > 0 && subtasks.every((task) => Object.entries(task.timestamps).some(([state, at]) => ENDS.has(state) && at > 0));
  for (const { timestamps } of subtasks) {
    for (const [state, at] of Object.entries(timestamps)) {
      if (at <= 0 || (ENDS.has(state) && !over)) continue;
      const known = found[state];
      found[state] = known === undefined ? at : ENDS.has(state) ? Math.max(known, at) : Math.min(known, at);
    }
  }
  return found;
}
