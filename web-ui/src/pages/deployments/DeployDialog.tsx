/** Previews and deploys a version from files. The cluster inherits nothing from the last version, so the form starts with its values. */
import { FileInput, TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { type ReactElement, useState } from "react";
import { deploy, type NewVersion } from "../../api/deployments";
import type { DeploymentChange, DeploymentInfo, DeploymentVersion, VersionCode } from "../../api/types";
import { href, navigate } from "../../router";
import { ActionButton } from "../../ui/ActionButton";
import { ErrorBanner } from "../../ui/ErrorBanner";
import { FormDialog } from "../../ui/FormDialog";
import { areReplacements, lostFiles, replacing } from "./chosenFiles";
import { announce } from "./parts";
import { PreviewResult } from "./PreviewResult";
import { deployOnto, isFailing, useCode } from "./queries";
import { previewOn, type SampleEdits, useSuggestion } from "./sample";
import { SampleFields } from "./SampleFields";
import { applyEdits, NO_SETTINGS, type SettingsEdits } from "./settings";
import { SettingsFields } from "./SettingsFields";

const CODE_HINT = "A .py, .js, .ts, .sql, .mrb, .zip or .wasm file, together with any files that it reads";

/** Maximum number of files that a warning names. */
const NAMED_FILES_MAX = 5;

/** A new deployment with one of the `takenNames` would replace a job's code. */
export function NewDeploymentDialog({ takenNames, onClose }: { takenNames: string[]; onClose: () => void }): ReactElement {
  const [name, setName] = useState("");
  const [files, setFiles] = useState<File[]>([]);
  const [edits, setEdits] = useState<SettingsEdits>({});
  const [namesAtOpening] = useState(takenNames);

  const settings = applyEdits(NO_SETTINGS, edits);
  const isTaken = namesAtOpening.includes(name);
  const isComplete = name !== "" && !isTaken && settings !== null && files.length > 0;

  const send = () => deploy({ name }, { ...(settings ?? NO_SETTINGS), code: files, cleanup: false });
  const finish = (change: DeploymentChange) => {
    announce(change);
    navigate(href(["deployment", name]));
  };

  return (
    <FormDialog title="New deployment" confirm="Deploy" size="lg" disabled={!isComplete} send={send} onSent={finish} onClose={onClose}>
      <TextInput label="Name" value={name} error={isTaken && "This name is in use."} data-autofocus onChange={(event) => setName(event.currentTarget.value.trim())} />
      <FileInput size="xs" label="Code" description={CODE_HINT} placeholder="choose files" multiple value={files} onChange={setFiles} />
      <SettingsFields base={NO_SETTINGS} edits={edits} onChange={setEdits} />
    </FormDialog>
  );
}

interface Fields {
  files: File[];
  settings: SettingsEdits;
  sample: SampleEdits;
}

interface DeployDialogProps {
  deployment: DeploymentInfo;
  base: DeploymentVersion | undefined;
  onClose: () => void;
}

export function DeployDialog({ deployment, base, onClose }: DeployDialogProps): ReactElement {
  const [fields, setFields] = useState<Fields>({ files: [], settings: {}, sample: {} });
  const suggestion = useSuggestion(deployment);
  const stored = useCode(deployment, base);

  const settings = applyEdits(base ?? NO_SETTINGS, fields.settings);
  const code = codeOf(base, stored.data, fields.files);
  // What chosen files mean depends on the files that the version has.
  const isComplete = settings !== null && code !== null && !(fields.files.length > 0 && stored.isLoading);
  const version: NewVersion = { ...(settings ?? NO_SETTINGS), ...(code ?? { code: [] }), cleanup: deployment.cleanup };
  const lost = stored.data !== undefined && Array.isArray(code?.code) ? lostFiles(stored.data, fields.files) : [];

  const previewing = useMutation({ mutationFn: () => previewOn(deployment, version, suggestion, fields.sample), gcTime: 0 });
  const edit = (changed: Partial<Fields>) => {
    setFields({ ...fields, ...changed });
    previewing.reset();
  };
  const previewButton = (
    <ActionButton label="Preview" least="developer" refusal={isComplete ? null : "Complete the form first."} opensDialog={false}
      busy={previewing.isPending} onClick={() => previewing.mutate()} />
  );

  return (
    <FormDialog title={`New version of ${deployment.name}`} confirm="Deploy" size="lg" disabled={!isComplete} buttons={previewButton}
      send={async () => announce(await deployOnto(deployment, base, version))} onClose={onClose}>
      <p>The new version keeps the job's state. A preview compares both versions' output, and changes nothing.</p>
      <FileInput size="xs" label="Code" description={CODE_HINT} multiple value={fields.files} onChange={(files) => edit({ files })}
        placeholder={base === undefined || base.jarDeleted ? "choose files" : `the code of version ${base.version}`} />
      {lost.length > 0 && (
        <p className="banner tone-warn wrap-anywhere" role="status">
          This upload lacks files of version {base?.version}: {lost.slice(0, NAMED_FILES_MAX).join(", ")}{lost.length > NAMED_FILES_MAX && " and more"}.
          Choose them too if the new code reads them.
        </p>
      )}
      <SettingsFields base={base ?? NO_SETTINGS} edits={fields.settings} onChange={(changed) => edit({ settings: changed })} />
      <SampleFields suggestion={suggestion} edits={fields.sample} onChange={(sample) => edit({ sample })} />
      {previewing.error !== null && <ErrorBanner text={previewing.error.message} />}
      {previewing.data !== undefined && <PreviewResult preview={previewing.data} isRepair={isFailing(deployment)} />}
    </FormDialog>
  );
}

/** Returns null if there is no code to deploy. */
function codeOf(base: DeploymentVersion | undefined, stored: VersionCode | undefined, chosen: File[]): Pick<NewVersion, "code" | "files"> | null {
  const hasUpload = base !== undefined && !base.jarDeleted;
  if (chosen.length === 0) return hasUpload ? { code: base.jarId } : null;
  if (hasUpload && stored !== undefined && areReplacements(stored, chosen)) return replacing(base, stored, chosen);
  return { code: chosen };
}
