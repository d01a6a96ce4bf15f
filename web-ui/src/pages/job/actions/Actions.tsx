/** Buttons in a job's header. An unavailable action explains why. */
import { useState } from "react";
import type { JobDetails, Role } from "../../../api/types";
import { isTerminal } from "../../../live/jobs";
import { ActionButton } from "../../../ui/ActionButton";
import { whyNotRescale, whyNotYet } from "./available";
import { CancelDialog, type DialogProps, SavepointDialog, StopDialog } from "./Dialogs";
import { RescaleDialog } from "./RescaleDialog";
import { UpgradeDialog } from "./UpgradeDialog";

interface Action {
  label: string;
  danger?: boolean;
  /** Lowest role that may perform the action. */
  least: Role;
  /** Returns why the action is unavailable now, or null if it is available. */
  whyNot: (job: JobDetails) => string | null;
  Dialog: (props: DialogProps) => React.ReactNode;
}

const ACTIONS: Action[] = [
  { label: "Savepoint", least: "operator", whyNot: whyNotYet, Dialog: SavepointDialog },
  { label: "Rescale", least: "operator", whyNot: whyNotRescale, Dialog: RescaleDialog },
  { label: "Upgrade", least: "developer", whyNot: whyNotYet, Dialog: UpgradeDialog },
  { label: "Stop", least: "operator", whyNot: whyNotYet, Dialog: StopDialog },
  { label: "Cancel", least: "operator", danger: true, whyNot: () => null, Dialog: CancelDialog },
];

export function Actions({ job }: { job: JobDetails }) {
  const [open, setOpen] = useState<string | null>(null);
  if (isTerminal(job.state)) return null;
  return (
    <div className="row jobactions" role="group" aria-label="Actions">
      {ACTIONS.map(({ label, least, danger = false, whyNot, Dialog }) => (
        <span key={label}>
          <ActionButton label={label} least={least} look={danger ? "danger" : "plain"} refusal={whyNot(job)} onClick={() => setOpen(label)} />
          <Dialog job={job} opened={open === label} onClose={() => setOpen(null)} />
        </span>
      ))}
    </div>
  );
}
