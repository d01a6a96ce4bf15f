/** A button for an action that the user's role or the state of things may forbid. */
import { Button, Tooltip } from "@mantine/core";
import { useSession, whyNot } from "../api/session";
import type { Role } from "../api/types";

interface ActionButtonProps {
  label: string;
  /** Lowest role that may perform the action. */
  least: Role;
  /** Why the action is unavailable now, whatever the role. */
  refusal?: string | null;
  look?: keyof typeof LOOKS;
  busy?: boolean;
  opensDialog?: boolean;
  onClick: () => void;
}

const LOOKS = {
  plain: { variant: "default", color: "mill" },
  primary: { variant: "filled", color: "mill" },
  danger: { variant: "outline", color: "danger" },
};

/** A disabled button still reacts to pointer, touch and keyboard, so that users can learn why it is disabled. */
export function ActionButton({ label, least, refusal = null, look = "plain", busy = false, opensDialog = true, onClick }: ActionButtonProps) {
  const reason = whyNot(useSession().data, least) ?? refusal;
  if (reason === null) return <Button {...LOOKS[look]} loading={busy} aria-haspopup={opensDialog ? "dialog" : undefined} onClick={onClick}>{label}</Button>;
  return (
    <Tooltip label={reason} multiline w={300} events={{ hover: true, focus: true, touch: true }}>
      <Button {...LOOKS[look]} data-disabled aria-disabled aria-description={reason}>{label}</Button>
    </Tooltip>
  );
}

/** An action in a table's row. `of` names the row for screen readers. */
export function RowButton({ label, of, onClick }: { label: string; of: string; onClick: () => void }) {
  return <button type="button" className="plainbutton" aria-label={`${label} ${of}`} aria-haspopup="dialog" onClick={onClick}>{label}</button>;
}
