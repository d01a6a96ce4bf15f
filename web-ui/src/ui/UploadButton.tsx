/** A button that lets a developer choose files. */
import { useRef } from "react";
import { ActionButton } from "./ActionButton";

interface UploadButtonProps {
  label: string;
  accept?: string;
  multiple?: boolean;
  onFiles: (files: File[]) => void;
}

export function UploadButton({ label, accept, multiple = false, onFiles }: UploadButtonProps) {
  const input = useRef<HTMLInputElement>(null);
  return (
    <>
      <ActionButton label={label} least="developer" look="primary" onClick={() => input.current?.click()} />
      <input ref={input} type="file" hidden accept={accept} multiple={multiple} onChange={({ currentTarget }) => {
        onFiles([...currentTarget.files ?? []]);
        // Lets the user choose the same file again.
        currentTarget.value = "";
      }} />
    </>
  );
}
