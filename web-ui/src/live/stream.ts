/**
 * A stream of server-sent events. If the server offers no stream, the caller is told to poll, and the stream is retried
 * later. A stream that is silent for two keep-alive intervals is replaced, since it may be dead.
 */
import { linkUrl } from "../api/urls";
import { reportAnswer } from "./status";

/** Two keep-alive intervals: the server sends an `alive` event after 15 s of silence. */
export const SILENCE_MS_MAX = 2 * 15_000;

/** Maximum wait for the first event: a stream starts with a full snapshot. */
const FIRST_EVENT_MS_MAX = 5_000;

/** Delay before a refused or lost stream is retried. */
const RETRY_MS = 10_000;

export type StreamHandlers = Record<string, (data: never) => void>;

/**
 * Opens the stream and returns a function that closes it. `onLive` reports whether events arrive. Each connection
 * starts with a full snapshot, so it gets new handlers.
 */
export function openStream(path: string, makeHandlers: () => StreamHandlers, onLive: (live: boolean) => void): () => void {
  let source: EventSource | null = null;
  let deadline: ReturnType<typeof setTimeout> | undefined;
  let live = false;

  const tell = (now: boolean) => {
    if (now !== live) onLive(now);
    live = now;
  };
  const close = () => {
    clearTimeout(deadline);
    source?.close();
    source = null;
  };
  const lose = () => {
    close();
    tell(false);
    deadline = setTimeout(open, RETRY_MS);
  };
  const heard = () => {
    clearTimeout(deadline);
    deadline = setTimeout(open, SILENCE_MS_MAX);
    reportAnswer();
  };

  function open(): void {
    close();
    deadline = setTimeout(lose, FIRST_EVENT_MS_MAX);
    source = new EventSource(linkUrl(path));
    source.onerror = lose;
    source.addEventListener("alive", heard);
    for (const [name, handle] of Object.entries(makeHandlers())) {
      source.addEventListener(name, (event: MessageEvent<string>) => {
        heard();
        handle(JSON.parse(event.data) as never);
        tell(true);
      });
    }
  }

  open();
  return () => {
    close();
    tell(false);
  };
}
