/** Previews and deploys a version. The cluster inherits nothing from the last version, so the form starts with its values. */
import { Checkbox, FileInput, NumberInput, Textarea, TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { type ReactElement, useState } from "react";
import { deploy, type NewVersion, preview } from "../../api/deployments";
import type { DeploymentChange, DeploymentInfo, DeploymentVersion } from "../../api/types";
import { joinArgs, readOptions, splitArgs } from "../../format/args";
import { href, navigate } from "../../router";
import { ActionButton } from "../../ui/ActionButton";
import { FormDialog } from "../../ui/FormDialog";
import { envOf, type Variable, VariableFields } from "../../ui/VariableFields";
import { announce } from "./parts";
import { PreviewResult } from "./PreviewResult";

interface Fields {
  name: string;
  files: File[];
  args: string;
  variables: Variable[];
  options: string;
  parallelism: number | string;
  dropsState: boolean;
}

interface DeployDialogProps {
  /** Absent for a new deployment. */
  deployment?: DeploymentInfo;
  base?: DeploymentVersion | undefined;
  /** A new deployment with one of these names would replace a job's code. */
  takenNames?: string[];
  onClose: () => void;
}

export function DeployDialog({ deployment, base, takenNames = [], onClose }: DeployDialogProps): ReactElement {
  const [fields, setFields] = useState(() => initialFields(base));
  const [namesAtOpening] = useState(takenNames);
  const target = deployment ?? { name: fields.name, owner: null };
  const options = readOptions(fields.options);
  const keptUpload = base === undefined || base.jarDeleted ? null : base.jarId;
  const isTaken = namesAtOpening.includes(fields.name);
  const isComplete = target.name !== "" && !isTaken && options !== null && (fields.files.length > 0 || keptUpload !== null);

  const version: NewVersion = {
    code: fields.files.length === 0 && keptUpload !== null ? keptUpload : fields.files,
    args: splitArgs(fields.args),
    env: envOf(fields.variables),
    options: options ?? {},
    parallelism: fields.parallelism === "" ? null : Number(fields.parallelism),
    generation: base?.generation ?? 0,
    cleanup: deployment?.cleanup ?? false,
    dropsState: fields.dropsState,
  };
  const previewing = useMutation({ mutationFn: () => preview(target, version), gcTime: 0 });

  const edit = (changed: Partial<Fields>) => {
    setFields({ ...fields, ...changed });
    previewing.reset();
  };
  const finish = (change: DeploymentChange) => {
    announce(change);
    onClose();
    navigate(href(["deployment", target.name], { owner: target.owner }));
  };
  const previewButton = deployment !== undefined && (
    <ActionButton label="Preview" least="developer" refusal={isComplete ? null : "Complete the form first."} opensDialog={false}
      busy={previewing.isPending} onClick={() => previewing.mutate()} />
  );

  return (
    <FormDialog title={deployment === undefined ? "New deployment" : `New version of ${deployment.name}`} confirm="Deploy" size="lg" disabled={!isComplete}
      buttons={previewButton} send={() => deploy(target, version)} onSent={finish} onClose={onClose}>
      {deployment === undefined
        ? <TextInput label="Name" value={fields.name} error={isTaken && "This name is in use."} data-autofocus onChange={(event) => edit({ name: event.currentTarget.value.trim() })} />
        : <p>The new version keeps the job's state. A preview compares both versions' output on recent records, and changes nothing.</p>}
      <FileInput size="xs" label="Code" description="A .py, .js, .ts, .mrb, .zip or .wasm file, together with any files that it reads"
        placeholder={keptUpload === null ? "choose files" : `the code of version ${base?.version}`} multiple value={fields.files} onChange={(files) => edit({ files })} />
      <TextInput label="Arguments" description="For a WASI program, such as --from stream:in --to stream:out" value={fields.args}
        onChange={(event) => edit({ args: event.currentTarget.value })} />
      <VariableFields variables={fields.variables} onChange={(variables) => edit({ variables })} />
      <details>
        <summary className="small">More settings</summary>
        <div className="stack">
          <NumberInput label="Parallelism" min={1} allowDecimal={false} hideControls value={fields.parallelism} onChange={(parallelism) => edit({ parallelism })} />
          <Textarea label="Options" autosize minRows={2} value={fields.options} error={options === null && "Write one key=value per line."}
            onChange={(event) => edit({ options: event.currentTarget.value })} />
          <Checkbox label="Drop the state of operators that the new code does not have" checked={fields.dropsState}
            onChange={(event) => edit({ dropsState: event.currentTarget.checked })} />
        </div>
      </details>
      {previewing.error !== null && <p className="banner tone-bad wrap-anywhere" role="alert">{previewing.error.message}</p>}
      {previewing.data !== undefined && <PreviewResult preview={previewing.data} />}
    </FormDialog>
  );
}

function initialFields(base: DeploymentVersion | undefined): Fields {
  return {
    name: "",
    files: [],
    args: joinArgs(base?.args ?? []),
    variables: Object.entries(base?.env ?? {}),
    options: Object.entries(base?.options ?? {}).map(([name, value]) => `${name}=${value}`).join("\n"),
    parallelism: base?.parallelism ?? "",
    dropsState: false,
  };
}
