/** What the pages of named jobs share. */
import { notifications } from "@mantine/notifications";
import type { ReactElement } from "react";
import type { DeploymentChange, DeploymentInfo, DeploymentStatus, VersionOutcome } from "../../api/types";
import { showWarnings } from "../../ui/operation";

const TONES: Record<DeploymentStatus | VersionOutcome, string> = {
  running: "ok",
  succeeded: "ok",
  finished: "info",
  changing: "warn",
  pending: "warn",
  restarting: "warn",
  paused: "mute",
  stopped: "mute",
  removed: "mute",
  failed: "bad",
  rejected: "bad",
  "rolled-back": "bad",
};

interface StatusProps {
  status: DeploymentStatus | VersionOutcome;
  resting?: boolean | undefined;
  testid?: string;
}

export function Status({ status, resting = false, testid }: StatusProps): ReactElement {
  const hint = resting ? "The job is idle, and has closed its Wasm instances until the next record or timer." : undefined;
  return <span className={`badge tone-${TONES[status]}`} title={hint} data-testid={testid}>{resting ? "RESTING" : status.toUpperCase()}</span>;
}

export function whyBusy({ status }: DeploymentInfo): string | null {
  return status === "changing" ? "Another change is under way." : null;
}

/** Reports the response to a change, which may still be under way. */
export function announce({ name, status, action, version, savepoint, warnings, unverified }: DeploymentChange): void {
  let message = savepoint == null ? `Version ${version ?? "–"}` : `Its state is in ${savepoint}`;
  if (action === "keep" && status !== "removed") message = "Nothing had to change.";
  if (status === "changing") message = "The outcome will appear on its page.";
  // What could not be checked is no fault of a change that has succeeded. The table of versions keeps it.
  if (unverified.length > 0) message += `\nNot checked beforehand: ${unverified.join("; ")}.`;

  notifications.show({ color: "mill", title: `${name}: ${status}`, message, closeButtonProps: { "aria-label": "Close the message" } });
  showWarnings(`${name} has warnings`, warnings);
}
