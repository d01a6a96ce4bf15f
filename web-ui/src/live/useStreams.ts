/**
 * Feeds event streams into the query cache. Streams are closed while the page is hidden, since browsers limit
 * connections.
 */
import { type QueryClient, useQueryClient } from "@tanstack/react-query";
import { createContext, useContext, useEffect, useState } from "react";
import { keys } from "../api/keys";
import type {
  CheckpointStatistics, ClusterOverview, FiguresEvent, JobDetails, JobExceptions, JobsEvent, ListedJobs, GroupInfo, TaskManagerList,
} from "../api/types";
import { figuresBetween, type FiguresHistory, pushFigures } from "./figures";
import { applyJobs } from "./jobs";
import { reportStreaming } from "./status";
import { openStream, type StreamHandlers } from "./stream";

/** Poll interval without a stream, in milliseconds. */
export const POLL_MS = 2_000;

export function useVisible(): boolean {
  const [visible, setVisible] = useState(!document.hidden);
  useEffect(() => {
    const changed = () => setVisible(!document.hidden);
    document.addEventListener("visibilitychange", changed);
    return () => document.removeEventListener("visibilitychange", changed);
  }, []);
  return visible;
}

function useStream(path: string | null, handlersOf: (client: QueryClient) => StreamHandlers): boolean {
  const client = useQueryClient();
  const visible = useVisible();
  const [live, setLive] = useState(false);
  useEffect(() => {
    if (path === null || !visible || typeof EventSource === "undefined") return undefined;
    return openStream(path, () => handlersOf(client), setLive);
    // The handlers depend on the path alone.
  }, [path, visible, client]);
  return live;
}

function clusterHandlers(client: QueryClient): StreamHandlers {
  let first = true;
  return {
    overview: (body: ClusterOverview) => client.setQueryData(keys.overview, body),
    jobs: (event: JobsEvent) => {
      // The first event contains all jobs.
      const known = first ? undefined : client.getQueryData<ListedJobs>(keys.jobs);
      first = false;
      client.setQueryData<ListedJobs>(keys.jobs, applyJobs(known, event));
    },
    taskmanagers: (body: TaskManagerList) => client.setQueryData(keys.taskManagers, body),
    members: (body: GroupInfo) => client.setQueryData(keys.members, body),
  };
}

/**
 * Keeps overview, jobs, TaskManagers and members current. Returns whether the stream is live; if not, queries have to
 * poll.
 */
export function useClusterStream(): boolean {
  const live = useStream("/events", clusterHandlers);
  useEffect(() => reportStreaming(live), [live]);
  return live;
}

/** Whether the stream of the cluster is live. */
export const ClusterLive = createContext(false);

/** Returns the poll interval of the cluster's queries; false while the stream is live. */
export function useClusterPoll(): number | false {
  return useContext(ClusterLive) ? false : POLL_MS;
}

function jobHandlers(id: string): (client: QueryClient) => StreamHandlers {
  return (client) => ({
    job: (body: JobDetails) => client.setQueryData(keys.job(id), body),
    figures: (event: FiguresEvent) => addFigures(client, id, event),
    checkpoints: (body: CheckpointStatistics) => client.setQueryData(keys.checkpoints(id), body),
    exceptions: (body: JobExceptions) => client.setQueryData(keys.exceptions(id), body),
  });
}

function addFigures(client: QueryClient, id: string, event: FiguresEvent): void {
  client.setQueryData<FiguresHistory>(keys.figures(id), (history) => pushFigures(history ?? [], event));
}

/** Keeps a job's details, figures, checkpoints and exceptions current. Returns whether the stream is live. */
export function useJobStream(id: string): boolean {
  return useStream(`/jobs/${id}/events`, jobHandlers(id));
}

/** Derives rates from successive polls of the job while no stream delivers them. */
export function useDerivedFigures(job: JobDetails | undefined, live: boolean): void {
  const client = useQueryClient();
  const [before, setBefore] = useState<JobDetails | undefined>();
  useEffect(() => {
    if (live || job === undefined || job === before) return;
    if (before === undefined || before.jid !== job.jid) {
      setBefore(job);
      return;
    }
    const event = figuresBetween(before, job);
    if (event !== null) {
      addFigures(client, job.jid, event);
      setBefore(job);
    }
  }, [job, before, live, client]);
}
