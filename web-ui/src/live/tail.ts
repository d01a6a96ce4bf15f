/**
 * Follows the end of a stream of records.
 *
 * Each connection begins with a look at the list of streams. That says where the end is, and why the cluster refuses,
 * which an EventSource does not tell.
 */
import { useEffect, useState } from "react";
import { getJson } from "../api/client";
import { messageIn } from "../api/errors";
import type { StreamInfo, StreamList } from "../api/types";
import { linkUrl, pathOf } from "../api/urls";
import { type NumberedRecord, recordOf } from "./records";
import { SILENCE_MS_MAX } from "./stream";
import { useVisible } from "./useStreams";

/** Number of records that the page keeps. */
export const TAIL_RECORDS = 100;

const RETRY_MS = 2_000;

/** Records that arrive within this time are drawn together. */
const DRAW_MS = 100;

/**
 * If more records than this arrive between two draws, the page would fall behind. It closes the connection, and takes
 * the stream's end again after `SKIP_MS`.
 */
const FLOOD_RECORDS = 3 * TAIL_RECORDS;
const SKIP_MS = 1_000;

export interface Tail {
  records: readonly NumberedRecord[];
  live: boolean;
  /** Why the last connection ended or failed, if that is known. */
  error: string | null;
}

/** Returns the number of the first record to show. */
export function startOf(stream: Pick<StreamInfo, "first" | "next"> | undefined): number {
  return stream === undefined ? 0 : Math.max(stream.first, stream.next - TAIL_RECORDS);
}

/** Returns a function that stops following. */
function follow(name: string, onChange: (change: Partial<Tail>) => void): () => void {
  let source: EventSource | undefined;
  let next: ReturnType<typeof setTimeout> | undefined;
  let draw: ReturnType<typeof setTimeout> | undefined;
  let stopped = false;

  const connectIn = (ms: number) => {
    clearTimeout(next);
    next = setTimeout(connect, ms);
  };
  const lose = (error: string | null) => {
    source?.close();
    onChange({ live: false, error });
    connectIn(RETRY_MS);
  };

  function listen(stream: StreamInfo | undefined): void {
    const records: NumberedRecord[] = [];
    let undrawn = 0;
    if (stream === undefined || stream.first === stream.next) onChange({ records: [] });
    source = new EventSource(linkUrl(`${pathOf("streams", name)}?from=${startOf(stream)}`));
    connectIn(SILENCE_MS_MAX);
    source.addEventListener("open", () => onChange({ live: true, error: null }));
    source.addEventListener("alive", () => connectIn(SILENCE_MS_MAX));
    // The server's event `error` has data; the browser's own has none.
    source.addEventListener("error", (event) => lose(event instanceof MessageEvent ? messageIn(event.data as string) : null));
    source.addEventListener("message", (event: MessageEvent<string>) => {
      if (records.push(recordOf(Number(event.lastEventId), event.data)) > TAIL_RECORDS) records.shift();
      undrawn += 1;
      if (undrawn > FLOOD_RECORDS) {
        source?.close();
        connectIn(SKIP_MS);
      }
      draw ??= setTimeout(() => {
        draw = undefined;
        undrawn = 0;
        if (source?.readyState === EventSource.OPEN) connectIn(SILENCE_MS_MAX);
        onChange({ records: [...records] });
      }, DRAW_MS);
    });
  }

  function connect(): void {
    source?.close();
    getJson<StreamList>("/streams").then(
      ({ streams }) => stopped || listen(streams.find((stream) => stream.name === name)),
      (error: Error) => stopped || lose(error.message),
    );
  }

  connect();
  return () => {
    stopped = true;
    source?.close();
    clearTimeout(next);
    clearTimeout(draw);
  };
}

/** While it is paused or the page is hidden, the records stay and the connection is closed. */
export function useTail(name: string, paused = false): Tail {
  const [tail, setTail] = useState<Tail>({ records: [], live: false, error: null });
  const active = useVisible() && !paused;
  useEffect(() => {
    if (!active) return undefined;
    const stop = follow(name, (change) => setTail((before) => ({ ...before, ...change })));
    return () => {
      stop();
      setTail((before) => ({ ...before, live: false }));
    };
  }, [name, active]);
  return tail;
}
