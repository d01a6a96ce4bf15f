/** Accepts dropped or chosen files. */
import { useRef, useState } from "react";
import { Icon } from "../../ui/Icon";
import { showWarnings } from "../../ui/operation";

export function DropZone({ onFiles }: { onFiles: (files: File[]) => Promise<boolean> }) {
  const input = useRef<HTMLInputElement>(null);
  const [over, setOver] = useState(false);
  const [busy, setBusy] = useState(false);
  const take = async (files: File[]) => {
    if (files.length === 0 || busy) return;
    setBusy(true);
    await onFiles(files);
    setBusy(false);
    if (input.current !== null) input.current.value = "";
  };
  return (
    <div className={`dropzone ${over ? "over" : ""}`} data-testid="drop-zone" aria-busy={busy}
      onDragOver={(event) => {
        event.preventDefault();
        setOver(true);
      }}
      onDragLeave={() => setOver(false)}
      onDrop={(event) => {
        event.preventDefault();
        setOver(false);
        const hasDirectory = [...event.dataTransfer.items].some((item) => item.webkitGetAsEntry()?.isDirectory === true);
        if (hasDirectory) showWarnings("Nothing was uploaded", ["To upload a directory, zip it with app.py or app.js, or with the program and a millrace.toml that lists it"]);
        else void take([...event.dataTransfer.files]);
      }}>
      <Icon name="submit" size={22} />
      <strong>{busy ? "Uploading…" : "Drop a bundle here"}</strong>
      <span className="dim small">a .py, .js, .ts, .mrb, .zip or .wasm file, together with any files that it reads</span>
      <label className="choose">
        Choose files
        <input ref={input} className="visually-hidden" type="file" multiple aria-label="Bundle" disabled={busy} onChange={(event) => void take([...event.currentTarget.files ?? []])} />
      </label>
    </div>
  );
}
