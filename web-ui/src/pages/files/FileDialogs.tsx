/** Dialogs that begin a folder, and delete a file or folder. */
import { TextInput } from "@mantine/core";
import { useState } from "react";
import { sendJson } from "../../api/client";
import type { FileInfo } from "../../api/types";
import { pathOf } from "../../api/urls";
import { href, navigate } from "../../router";
import { FormDialog } from "../../ui/FormDialog";

export function FolderDialog({ parent, onClose }: { parent: string[]; onClose: () => void }) {
  const [text, setText] = useState("");
  const names = text.trim().split("/").filter((name) => name !== "");
  const isHidden = names.some((name) => name.startsWith("."));
  return (
    <FormDialog title="New directory" confirm="Open the directory" disabled={names.length === 0 || isHidden} onClose={onClose}
      send={async () => navigate(href(["files", ...parent, ...names]))}>
      <TextInput label="Name" value={text} error={isHidden && "A name cannot begin with a dot."} data-autofocus onChange={(event) => setText(event.currentTarget.value)} />
      <p className="dim">The directory is created when you upload its first file.</p>
    </FormDialog>
  );
}

export function DeleteDialog({ entry, onClose }: { entry: FileInfo; onClose: () => void }) {
  const isFolder = entry["is-folder"];
  const what = isFolder ? "directory" : "file";
  const send = () => sendJson("DELETE", `${pathOf("files", ...entry.path.split("/"))}?recursive=${isFolder}`);
  return (
    <FormDialog title={`Delete the ${what}?`} confirm={`Delete the ${what}`} danger send={send} onClose={onClose}>
      <p className="wrap-anywhere"><strong>{entry.path}</strong> is permanently deleted{isFolder && ", with all its contents"}. A job that still needs it fails.</p>
    </FormDialog>
  );
}
