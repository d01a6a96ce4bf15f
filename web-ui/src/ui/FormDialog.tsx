/**
 * A dialog that sends a request. If the cluster refuses, it stays open with the reason and the user's input. It is open
 * while it is mounted, so each use begins with empty fields.
 */
import { Button, Modal } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { type ReactNode, useEffect, useState } from "react";
import { useRefresh } from "../api/queries";
import { ErrorBanner } from "./ErrorBanner";

interface FormDialogProps<T> {
  title: string;
  confirm: string;
  /** The safe button has the focus. */
  danger?: boolean;
  disabled?: boolean;
  size?: "md" | "lg";
  /** Further buttons, before the one that confirms. */
  buttons?: ReactNode;
  /** If it succeeds, the page's data is loaded again. */
  send: () => Promise<T>;
  /** Follows a success, in place of `onClose`. */
  onSent?: (answer: T) => void;
  onClose: () => void;
  children: ReactNode;
}

export function FormDialog<T>({ title, confirm, danger = false, disabled = false, size = "md", buttons, send, onSent, onClose, children }: FormDialogProps<T>) {
  const refresh = useRefresh();
  const sending = useMutation({ mutationFn: send, onSuccess: () => void refresh(), gcTime: 0 });
  useFocusReturn();
  return (
    <Modal opened onClose={onClose} title={title} size={size}>
      <form className="stack" onSubmit={(event) => {
        event.preventDefault();
        if (!disabled && !sending.isPending) sending.mutate(undefined, { onSuccess: onSent ?? onClose });
      }}>
        {children}
        {sending.error !== null && <ErrorBanner text={sending.error.message} />}
        <div className="row" style={{ justifyContent: "flex-end" }}>
          <Button variant="default" onClick={onClose} data-autofocus={danger || undefined}>Go back</Button>
          {buttons}
          <Button type="submit" color={danger ? "danger" : "mill"} disabled={disabled} loading={sending.isPending}>{confirm}</Button>
        </div>
      </form>
    </Modal>
  );
}

/** Returns the focus to the button that opened the dialog. Mantine does that only for dialogs that stay mounted. */
export function useFocusReturn(): void {
  const [opener] = useState(document.activeElement);
  useEffect(() => () => {
    if (opener instanceof HTMLElement) opener.focus({ preventScroll: true });
  }, [opener]);
}
