/** The draft of a version. It holds only what the user has changed, so everything else follows the version that runs. */
import type { TextFile } from "../queries";
import type { SampleEdits } from "../sample";
import type { SettingsEdits } from "../settings";

export interface Edits {
  files: TextFile[];
  settings: SettingsEdits;
  sample: SampleEdits;
}

export const NO_EDITS: Edits = { files: [], settings: {}, sample: {} };

export function editedText(edits: Edits, original: TextFile): string {
  return edits.files.find(({ path }) => path === original.path)?.text ?? original.text;
}

export function withText(edits: Edits, original: TextFile, text: string): Edits {
  const others = edits.files.filter(({ path }) => path !== original.path);
  return { ...edits, files: text === original.text ? others : [...others, { path: original.path, text }] };
}

export function uploadOf({ path, text }: TextFile): File {
  return new File([text], path);
}

/** Returns what the user has edited since a deployment began, or null if that has left nothing. */
export function editsSince(deployed: Edits, latest: Edits): Edits | null {
  const isDeployed = (file: TextFile) => deployed.files.some(({ path, text }) => path === file.path && text === file.text);
  const files = latest.files.filter((file) => !isDeployed(file));
  const hasNewSettings = JSON.stringify(latest.settings) !== JSON.stringify(deployed.settings);
  if (files.length === 0 && !hasNewSettings) return null;

  return { files, settings: hasNewSettings ? latest.settings : {}, sample: latest.sample };
}
