/** The states of the job, of its vertices and of their subtasks over time, on one scale. */
import { useQueries } from "@tanstack/react-query";
import { SegmentedControl } from "@mantine/core";
import { type ReactNode, useState } from "react";
import { getJson } from "../../api/client";
import { keys } from "../../api/keys";
import type { JobDetails, VertexSubtaskTimes } from "../../api/types";
import { formatDuration, formatTime } from "../../format/times";
import { isTerminal } from "../../live/jobs";
import { usePaged } from "../../ui/paged";
import { Panel } from "../../ui/parts";
import { Failed } from "../../ui/states";
import { useNow } from "../../ui/useNow";
import { type Phase, phasesOf, vertexTimestamps, wordOf, wordsOf } from "./phases";

/** Larger graphs load their times once instead of polling. */
const LIVE_VERTICES_MAX = 16;

interface Row {
  key: string;
  label: string;
  depth: 0 | 1 | 2;
  phases: Phase[];
  onToggle?: () => void;
  open?: boolean;
  /** Shown after the row. */
  after?: ReactNode;
}

export function TimelineTab({ job }: { job: JobDetails }) {
  const over = isTerminal(job.state);
  const clock = useNow();
  const now = over ? job["end-time"] : Math.max(job.now, clock);
  const [open, setOpen] = useState<string | null>(null);
  const [scale, setScale] = useState("life");
  const [vertices, moreVertices] = usePaged(job.vertices, "vertices");
  const pollMs = over || job.vertices.length > LIVE_VERTICES_MAX ? false : 3_000;
  const times = useQueries({
    queries: vertices.map(({ id }) => {
      const path = `/jobs/${job.jid}/vertices/${id}/subtasktimes`;
      return { queryKey: keys.path(path), queryFn: () => getJson<VertexSubtaskTimes>(path), refetchInterval: pollMs, staleTime: 2_000 };
    }),
  });
  const [subtasks, moreSubtasks] = usePaged(times[vertices.findIndex(({ id }) => id === open)]?.data?.subtasks ?? [], "subtasks");
  const rows: Row[] = [{ key: "job", label: "Job", depth: 0, phases: phasesOf(job.timestamps, now) }];
  vertices.forEach((vertex, at) => {
    const unfolded = open === vertex.id;
    rows.push({
      key: vertex.id, label: vertex.name, depth: 1, open: unfolded, onToggle: () => setOpen(unfolded ? null : vertex.id),
      phases: phasesOf(vertexTimestamps(times[at]?.data?.subtasks ?? []), now),
    });
    for (const task of unfolded ? subtasks : []) {
      rows.push({
        key: `${vertex.id} ${task.subtask}`, label: `subtask ${task.subtask}`, depth: 2, phases: phasesOf(task.timestamps, now),
        after: task === subtasks.at(-1) ? moreSubtasks : null,
      });
    }
  });
  const failed = times.find((look) => look.error !== null)?.error;
  const from = job["start-time"];
  const to = scale === "start" ? startedAt(rows, now) : now;
  const words = wordsOf(rows.flatMap((row) => row.phases.map((phase) => phase.state)));
  return (
    <Panel title="Timeline" aside={
      <>
        <Legend words={words} />
        <SegmentedControl size="xs" aria-label="Scale" value={scale} onChange={setScale} data={[{ value: "life", label: "entire run" }, { value: "start", label: "start" }]} />
      </>
    }>
      {failed != null && <Failed error={failed} what="Subtask timings" />}
      <Gantt rows={rows} from={from} span={Math.max(1, to - from)} />
      {moreVertices}
      <div className="gantt-scale dim small"><span>{formatTime(from)}</span><span>{scale === "start" ? `${formatDuration(to - from)} later` : formatTime(now)}</span></div>
    </Panel>
  );
}

/** Returns the time by which all rows were running, plus a margin that makes the running phase visible. */
function startedAt(rows: readonly Row[], now: number): number {
  const running = rows.flatMap((row) => row.phases.filter((phase) => phase.state === "RUNNING").map((phase) => phase.from));
  const first = Math.min(...rows.flatMap((row) => row.phases.map((phase) => phase.from)));
  return running.length === 0 ? now : Math.min(now, Math.max(...running) + (Math.max(...running) - first) * 0.15);
}

function Gantt({ rows, from, span }: { rows: readonly Row[]; from: number; span: number }) {
  const place = (at: number) => Math.min(100, Math.max(0, ((at - from) / span) * 100));
  return (
    <ol className="gantt">
      {rows.map((row) => (
        <li key={row.key} className={`depth-${row.depth}`}>
          <span className="gantt-name">
            {row.onToggle === undefined
              ? <span className="ellipsis">{row.label}</span>
              : <button type="button" className="plainbutton ellipsis" aria-expanded={row.open} title={row.label} onClick={row.onToggle}>{row.label}</button>}
          </span>
          <span className="track" role="img" aria-label={row.phases.map((phase) => `${phase.state.toLowerCase()} ${formatDuration(phase.to - phase.from)}`).join(", ") || "no times"}>
            {row.phases.map((phase) => (
              <span key={phase.state} className={`phase-${wordOf(phase.state)}`} title={`${phase.state} from ${formatTime(phase.from)}, ${formatDuration(phase.to - phase.from)}`}
                style={{ left: `${place(phase.from)}%`, width: `${place(phase.to) - place(phase.from)}%` }} />
            ))}
          </span>
          {row.after}
        </li>
      ))}
    </ol>
  );
}

function Legend({ words }: { words: readonly string[] }) {
  return <span className="legend">{words.map((word) => <span key={word}><i className={`phase-${word}`} /> {word}</span>)}</span>;
}
