/**
 * Dialog that upgrades a running job to an uploaded bundle or a local file. The first request does not allow a restart:
 * if the code cannot be replaced while the job runs, nothing changes, and a second dialog gives the reason and offers
 * the restart.
 */
import { Checkbox, FileInput, Select, TextInput } from "@mantine/core";
import { useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { keys } from "../../../api/keys";
import { upgradeJob, uploadBundle } from "../../../api/operations";
import { useBundles, usePath } from "../../../api/queries";
import type { JobConfig, UpgradeOutcome } from "../../../api/types";
import { joinArgs, splitArgs } from "../../../format/args";
import { formatDateTime } from "../../../format/times";
import { ConfirmDialog } from "../../../ui/ConfirmDialog";
import { runOperation, showWarnings } from "../../../ui/operation";
import { PAGE_ROWS } from "../../../ui/paged";
import { envOf, type Variable, VariableFields } from "../../../ui/VariableFields";
import type { DialogProps } from "./Dialogs";
import { type Restart, RestartDialog, upgradeNotice, upgradeTopic } from "./RestartDialog";

interface Form {
  bundle: string | null;
  files: File[];
  args: string;
  /** Null until the user edits the job's variables. */
  variables: Variable[] | null;
  skipState: boolean;
}

const EMPTY: Form = { bundle: null, files: [], args: "", variables: null, skipState: false };

export function UpgradeDialog({ job, opened, onClose }: DialogProps) {
  const client = useQueryClient();
  const [form, setForm] = useState(EMPTY);
  const [restart, setRestart] = useState<Restart | null>(null);
  const upgrade = () => runOperation(
    { going: `Upgrading ${job.name}`, done: `${job.name} runs the new code`, failed: `${job.name} was not upgraded`, topic: upgradeTopic(job) },
    async () => {
      const request = await requestOf(form);
      if (form.files.length > 0) await client.invalidateQueries({ queryKey: keys.bundles });
      const outcome = await upgradeJob(job.jid, request);
      void client.invalidateQueries({ queryKey: keys.path(`/jobs/${job.jid}/config`) });
      if (outcome.mode !== "barrier") setRestart({ request, reason: reasonOf(outcome) });
      return outcome;
    },
    (outcome) => outcome.mode === "barrier"
      ? upgradeNotice(job, outcome)
      : { title: `${job.name} is not upgraded yet`, message: `It still runs its old code. The new code requires a restart: ${reasonOf(outcome)}.` },
  );
  return (
    <>
      <ConfirmDialog opened={opened} onClose={onClose} title="Upgrade the job?" confirm="Upgrade" disabled={form.bundle === null && form.files.length === 0} onConfirm={() => void upgrade()}>
        <p>The new code is planned and tested first; if it is rejected, the job is not affected. If it can take over
          while <strong>{job.name}</strong> runs, it does so at a checkpoint: state is kept, each record is processed by one version, and
          no task restarts. If it requires a restart, nothing changes until you confirm.</p>
        <Fields job={job.jid} asked={opened} form={form} onChange={(part) => setForm((before) => ({ ...before, ...part }))} />
      </ConfirmDialog>
      <RestartDialog job={job} restart={restart} onClose={() => setRestart(null)} />
    </>
  );
}

async function requestOf({ bundle, files, args, variables, skipState }: Form): Promise<Restart["request"]> {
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

function reasonOf({ reason }: UpgradeOutcome): string {
  return reason ?? "the cluster does not say why";
}

interface FieldsProps {
  job: string;
  /** Whether to load the job's current arguments and variables. */
  asked: boolean;
  form: Form;
  onChange: (part: Partial<Form>) => void;
}

function Fields({ job, asked, form, onChange }: FieldsProps) {
  const bundles = useBundles();
  const config = usePath<JobConfig>(`/jobs/${job}/config`, { pollMs: false, enabled: asked });
  const choices = (bundles.data?.files ?? []).map((found) => ({ value: found.id, label: `${found.name} · ${formatDateTime(found.uploaded)}` }));
  const present = joinArgs(config.data?.["program-args-list"] ?? []);
  return (
    <>
      <Select label="Uploaded bundle" placeholder={choices.length === 0 ? "no bundle is uploaded" : "choose a bundle"} data={choices} value={form.bundle}
        disabled={form.files.length > 0} onChange={(bundle) => onChange({ bundle })} searchable limit={PAGE_ROWS} nothingFoundMessage="No bundle has this name"
        clearable clearButtonProps={{ "aria-label": "Clear the bundle" }} comboboxProps={{ withinPortal: true }} />
      <FileInput size="xs" label="Or upload a file" description="Choose it together with any files that it reads" placeholder="a .py, .js, .mrb, .zip or .wasm file" multiple value={form.files} onChange={(files) => onChange({ files })}
        clearable clearButtonProps={{ "aria-label": "Clear the file" }} />
      <TextInput label="Arguments" description="If empty: the job's current arguments" placeholder={present === "" ? "none" : present} value={form.args}
        onChange={(event) => onChange({ args: event.currentTarget.value })} />
      {config.data !== undefined && <VariableFields variables={form.variables ?? Object.entries(config.data.env ?? {})} onChange={(variables) => onChange({ variables })} />}
      <Checkbox label="Skip the state of operators that the new code does not have" checked={form.skipState}
        onChange={(event) => onChange({ skipState: event.currentTarget.checked })} />
    </>
  );
}
