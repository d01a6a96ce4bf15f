/** Runs an operation and shows its progress as a notification, which stays when the user changes the page. */
import { notifications } from "@mantine/notifications";

export interface Words {
  /** Shown while it runs: "Taking a savepoint of wordcount". */
  going: string;
  /** Shown when it is done, before the text of its result. */
  done: string;
  /** Shown if it fails: "No savepoint was taken". */
  failed: string;
  /** Operations with the same topic share a notification: the later one replaces the earlier. */
  topic?: string;
}

/** Result of an operation that ended without reaching its goal. */
interface Unfinished {
  title: string;
  message: string;
}

/**
 * Returns whether the operation ended without an error. Notifications of failed and unfinished ones stay until they are
 * closed. `run` can show its progress as a text.
 */
export async function runOperation<T>(words: Words, run: (progress: (text: string) => void) => Promise<T>, tell: (result: T) => string | Unfinished = () => ""): Promise<boolean> {
  const going = { loading: true, color: "mill", title: words.going, message: "", autoClose: false, withCloseButton: false } as const;
  const id = notifications.show({ ...going, ...(words.topic === undefined ? {} : { id: words.topic }) });
  // `show` does not replace a notification of the same id that is still open.
  notifications.update({ ...going, id });
  const close = { id, loading: false, withCloseButton: true, closeButtonProps: { "aria-label": "Close the message" } };
  try {
    const told = tell(await run((message) => notifications.update({ id, message })));
    if (typeof told === "string") notifications.update({ ...close, title: words.done, message: told, autoClose: told === "" ? 5_000 : 12_000 });
    else notifications.update({ ...close, color: "orange", ...told, autoClose: false });
    return true;
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    notifications.update({ ...close, color: "danger", title: words.failed, message, autoClose: false });
    return false;
  }
}

/** Shows warnings, if there are any, in a notification that stays until it is closed. */
export function showWarnings(title: string, warnings: string[]): void {
  if (warnings.length === 0) return;
  const message = warnings.map((warning) => `${warning}.`).join(" ");
  // With an id, a warning that is still shown does not appear a second time.
  notifications.show({ id: `${title}: ${message}`, color: "orange", title, message, autoClose: false, closeButtonProps: { "aria-label": "Close the message" } });
}
