/** Chooses which of a version's files the editor shows. */
import { NativeSelect } from "@mantine/core";
import type { ReactElement } from "react";

export function FileChooser({ paths, path, onChange }: { paths: string[]; path: string; onChange: (path: string) => void }): ReactElement {
  if (paths.length === 1) return <code className="dim small wrap-anywhere">{path}</code>;
  return <NativeSelect aria-label="File" maw="100%" data={paths} value={path} onChange={(event) => onChange(event.currentTarget.value)} />;
}
