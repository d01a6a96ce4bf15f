/** Buttons in a job's header. An unavailable action explains why. */
import { Button, Tooltip } from "@mantine/core";
import { useState } from "react";
import { useSession, whyNot as whyNotAllowed } from "../../../api/session";
import type { JobDetails, Role } from "../../../api/types";
import { isTerminal } from "../../../live/jobs";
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
  const session = useSession().data;
  if (isTerminal(job.state)) return null;
  return (
    <div className="row jobactions" role="group" aria-label="Actions">
      {ACTIONS.map(({ label, least, danger = false, whyNot, Dialog }) => (
        <span key={label}>
          <ActionButton label={label} danger={danger} refusal={whyNotAllowed(session, least) ?? whyNot(job)} onClick={() => setOpen(label)} />
          <Dialog job={job} opened={open === label} onClose={() => setOpen(null)} />
        </span>
      ))}
    </div>
  );
}

interface ActionButtonProps {
  label: string;
  danger: boolean;
  refusal: string | null;
  onClick: () => void;
}

/** A disabled button still reacts to pointer, touch and keyboard, so that users can learn why it is disabled. */
function ActionButton({ label, danger, refusal, onClick }: ActionButtonProps) {
  const look = danger ? { variant: "outline", color: "danger" } : { variant: "default", color: "mill" };
  if (refusal === null) return <Button {...look} aria-haspopup="dialog" onClick={onClick}>{label}</Button>;
  return (
    <Tooltip label={refusal} multiline w={300} events={{ hover: true, focus: true, touch: true }}>
      <Button {...look} data-disabled aria-disabled aria-description={refusal}>{label}</Button>
    </Tooltip>
  );
}
