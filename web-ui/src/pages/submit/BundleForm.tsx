/** Form that runs a bundle, with its manifest and its graph for the given arguments. */
import { Button, Checkbox, NumberInput, Select, Textarea, TextInput } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useDebouncedValue } from "@mantine/hooks";
import { useState } from "react";
import { ApiError } from "../../api/errors";
import { planBundle, runBundle } from "../../api/operations";
import type { BundleFile, RunRequest } from "../../api/types";
import { readOptions, splitArgs } from "../../format/args";
import { plural } from "../../format/numbers";
import { JobGraph } from "../../graph/JobGraph";
import { href, navigate } from "../../router";
import { runOperation } from "../../ui/operation";
import { Panel } from "../../ui/parts";
import { Loading, Notice } from "../../ui/states";
import { envOf, type Variable, VariableFields } from "../../ui/VariableFields";
import { ManifestView, useManifest } from "./ManifestView";
import { NO_WIRING, type Wiring, wiringArgs } from "./wiring";
import { WiringFields } from "./WiringFields";

interface Form {
  entry: string | null;
  wiring: Wiring;
  args: string;
  variables: Variable[];
  parallelism: number | null;
  savepoint: string;
  skipState: boolean;
  options: string;
}

const EMPTY: Form = { entry: null, wiring: NO_WIRING, args: "", variables: [], parallelism: null, savepoint: "", skipState: false, options: "" };

const BUNDLE_ARGS_HELP = { description: "Separated by spaces, as in a shell", placeholder: "such as --input files://in --output files://out" };
const PROGRAM_ARGS_HELP = { description: "Further program options, then -- and the program's own arguments, as in a shell", placeholder: "such as --ok-exit 1 -- -i error" };

/** Returns the part of the form that determines the plan. */
function planRequest(form: Form): RunRequest {
  const args = [...wiringArgs(form.wiring), ...splitArgs(form.args)];
  return {
    ...(form.entry === null ? {} : { entryClass: form.entry }),
    ...(args.length === 0 ? {} : { programArgsList: args }),
    ...(form.variables.length === 0 ? {} : { env: envOf(form.variables) }),
    ...(form.parallelism === null ? {} : { parallelism: form.parallelism }),
  };
}

function runRequest(form: Form, options: Record<string, string>): RunRequest {
  const savepoint = form.savepoint.trim();
  return {
    ...planRequest(form),
    ...(savepoint === "" ? {} : { savepointPath: savepoint, allowNonRestoredState: form.skipState }),
    ...(Object.keys(options).length === 0 ? {} : { flinkConfiguration: options }),
  };
}

export function BundleForm({ bundle, savepoint }: { bundle: BundleFile; savepoint: string }) {
  const [form, setForm] = useState<Form>({ ...EMPTY, savepoint });
  const [running, setRunning] = useState(false);
  const isProgram = useManifest(bundle).data?.program === true;
  const change = (part: Partial<Form>) => setForm((before) => ({ ...before, ...part }));
  const options = readOptions(form.options);
  const run = async () => {
    if (options === null || running) return;
    setRunning(true);
    await runOperation(
      { going: `Submitting ${bundle.name}`, done: "The job is submitted", failed: "The job was not submitted" },
      async () => {
        const { jobid, warnings = [] } = await runBundle(bundle.id, runRequest(form, options));
        navigate(href(["job", jobid]));
        return warnings;
      },
      (warnings) => (warnings.length === 0 ? "" : { title: "The job is submitted, with a warning", message: warnings.join(" ") }),
    );
    setRunning(false);
  };
  const entries = bundle.entry.map(({ name }) => name).filter((name) => name !== "");
  return (
    <div className="stack">
      <ManifestView bundle={bundle} />
      <Panel title="How to run it">
        <form className="runform" onSubmit={(event) => {
          event.preventDefault();
          void run();
        }}>
          {isProgram && <WiringFields wiring={form.wiring} onChange={(wiring) => change({ wiring })} />}
          <Textarea className="wide" label="Arguments" autosize maxRows={10} spellCheck={false} {...(isProgram ? PROGRAM_ARGS_HELP : BUNDLE_ARGS_HELP)} value={form.args} onChange={(event) => change({ args: event.currentTarget.value })} />
          <VariableFields variables={form.variables} onChange={(variables) => change({ variables })} />
          {!isProgram && <Select label="Entry" description="The component with the builder" data={entries} value={form.entry} placeholder={entries[0] ?? "the bundle's own"} onChange={(entry) => change({ entry })} clearable clearButtonProps={{ "aria-label": "The bundle's own" }} />}
          <NumberInput label="Parallelism" description="For operators that do not set their own" placeholder="the cluster's default" min={1} allowDecimal={false} value={form.parallelism ?? ""}
            onChange={(value) => change({ parallelism: typeof value === "number" ? value : null })} />
          <TextInput className="wide" label="Savepoint" description="Directory of a savepoint or retained checkpoint to resume from" placeholder="none: start without state" value={form.savepoint} onChange={(event) => change({ savepoint: event.currentTarget.value })} />
          {form.savepoint.trim() !== "" && <Checkbox className="wide" label="Skip the state of operators that the job does not have" checked={form.skipState} onChange={(event) => change({ skipState: event.currentTarget.checked })} />}
          <Textarea className="wide" label="Options" description="One key=value per line" placeholder="such as execution.checkpointing.interval=10s" autosize minRows={2} maxRows={8} value={form.options}
            error={options === null ? "Each line has to be key=value" : null} onChange={(event) => change({ options: event.currentTarget.value })} />
          <div className="wide row"><Button type="submit" size="sm" loading={running} disabled={options === null}>Run the job</Button></div>
        </form>
      </Panel>
      <PlanView bundle={bundle} request={planRequest(form)} />
    </div>
  );
}

/** Shows the graph that the bundle builds with these arguments, once the user stops typing. */
function PlanView({ bundle, request }: { bundle: BundleFile; request: RunRequest }) {
  const [settled] = useDebouncedValue(JSON.stringify(request), 600);
  const plan = useQuery({
    queryKey: ["plan", bundle.id, settled],
    queryFn: () => planBundle(bundle.id, JSON.parse(settled) as RunRequest),
    staleTime: Number.POSITIVE_INFINITY,
    retry: false,
  });
  const found = plan.data?.plan;
  const tasks = found?.nodes.reduce((sum, node) => sum + node.parallelism, 0) ?? 0;
  return (
    <Panel title="Plan" flush={found !== undefined} testid="plan" aside={found !== undefined && <span className="dim small">{found.name} · {plural(found.nodes.length, "vertex", "vertices")}, {plural(tasks, "task")}</span>}>
      {found !== undefined && <JobGraph plan={found} />}
      {plan.error !== null && <Refusal error={plan.error} />}
      {plan.isFetching && found === undefined && plan.error === null && <Loading label="Planning" />}
    </Panel>
  );
}

/** Shows why there is no plan. A program that rejects its arguments says what it expects. */
function Refusal({ error }: { error: Error }) {
  const refused = error instanceof ApiError && error.status === 400;
  return <Notice title={refused ? "No plan with these arguments" : "The plan cannot be shown"}>{error.message}</Notice>;
}
