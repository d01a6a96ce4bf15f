/** The new code, arguments and variables of a job that is upgraded or repaired. */
import { Checkbox, FileInput, Select, Textarea } from "@mantine/core";
import { uploadBundle } from "../../../api/operations";
import { useBundles, usePath } from "../../../api/queries";
import type { JobConfig, UpgradeRequest } from "../../../api/types";
import { joinArgs, splitArgs } from "../../../format/args";
import { formatDateTime } from "../../../format/times";
import { showWarnings } from "../../../ui/operation";
import { PAGE_ROWS } from "../../../ui/paged";
import { envOf, type Variable, VariableFields } from "../../../ui/VariableFields";

interface Form {
  bundle: string | null;
  files: File[];
  args: string;
  /** Null until the user edits the job's variables. */
  variables: Variable[] | null;
  skipState: boolean;
}

export const EMPTY: Form = { bundle: null, files: [], args: "", variables: null, skipState: false };

export async function requestOf({ bundle, files, args, variables, skipState }: Form): Promise<UpgradeRequest> {
  const uploaded = files.length === 0 ? null : await uploadBundle(files);
  showWarnings("The upload has warnings", uploaded?.warnings ?? []);

  const stated = splitArgs(args);
  return {
    jarId: uploaded?.id ?? bundle ?? "",
    ...(stated.length === 0 ? {} : { programArgsList: stated }),
    ...(variables === null ? {} : { env: envOf(variables) }),
    ...(skipState ? { allowNonRestoredState: true } : {}),
  };
}

interface FieldsProps {
  job: string;
  /** Whether to load the job's current arguments and variables. */
  asked: boolean;
  form: Form;
  onChange: (part: Partial<Form>) => void;
}

export function UpgradeFields({ job, asked, form, onChange }: FieldsProps) {
  const bundles = useBundles();
  const config = usePath<JobConfig>(`/jobs/${job}/config`, { pollMs: false, enabled: asked });
  const choices = (bundles.data?.files ?? []).map((found) => ({ value: found.id, label: `${found.name} · ${formatDateTime(found.uploaded)}` }));
  const present = joinArgs(config.data?.["program-args-list"] ?? []);
  return (
    <>
      <Select label="Uploaded bundle" placeholder={choices.length === 0 ? "no bundle is uploaded" : "choose a bundle"} data={choices} value={form.bundle}
        disabled={form.files.length > 0} onChange={(bundle) => onChange({ bundle })} searchable limit={PAGE_ROWS} nothingFoundMessage="No bundle has this name"
        clearable clearButtonProps={{ "aria-label": "Clear the bundle" }} comboboxProps={{ withinPortal: true }} />
      <FileInput size="xs" label="Or upload a file" description="Choose it together with any files that it reads" placeholder="a .py, .js, .ts, .mrb, .zip or .wasm file" multiple value={form.files} onChange={(files) => onChange({ files })}
        clearable clearButtonProps={{ "aria-label": "Clear the file" }} />
      <Textarea label="Arguments" autosize maxRows={10} description="If empty: the job's current arguments" placeholder={present === "" ? "none" : present} value={form.args}
        onChange={(event) => onChange({ args: event.currentTarget.value })} />
      {config.data !== undefined && <VariableFields variables={form.variables ?? Object.entries(config.data.env ?? {})} onChange={(variables) => onChange({ variables })} />}
      <Checkbox label="Skip the state of operators that the new code does not have" checked={form.skipState}
        onChange={(event) => onChange({ skipState: event.currentTarget.checked })} />
    </>
  );
}
