/** An editor for a version's files, with sample input and the buttons that test, preview and deploy it. */
import { notifications } from "@mantine/notifications";
import { useMutation } from "@tanstack/react-query";
import { type ReactElement, type ReactNode, useEffect, useMemo, useRef, useState } from "react";
import { type NewVersion, testVersion } from "../../../api/deployments";
import type { Draft } from "../../../api/drafts";
import { useRefresh } from "../../../api/queries";
import type { DeploymentChange, DeploymentName, TestResult, VersionPreview } from "../../../api/types";
import { CodeEditor } from "../../../editor/CodeEditor";
import { placeIn } from "../../../editor/places";
import { href, navigate } from "../../../router";
import { ActionButton } from "../../../ui/ActionButton";
import { ConfirmDialog } from "../../../ui/ConfirmDialog";
import { ErrorBanner } from "../../../ui/ErrorBanner";
import { Panel } from "../../../ui/parts";
import { FileChooser } from "../FileChooser";
import { announce } from "../parts";
import { PreviewResult } from "../PreviewResult";
import type { TextFile } from "../queries";
import { previewOn, sampleOf, type Suggestion } from "../sample";
import { SampleFields } from "../SampleFields";
import { applyEdits, type Settings } from "../settings";
import { SettingsFields } from "../SettingsFields";
import { editedText, type Edits, editsSince, NO_EDITS, withText } from "./edits";
import { TestOutcome } from "./TestOutcome";
import "../deployments.css";

interface WorkbenchProps {
  heading: ReactNode;
  /** Banners below the heading. */
  children?: ReactNode;
  target: DeploymentName;
  /** The files and settings without the user's edits. There is at least one file. */
  files: [TextFile, ...TextFile[]];
  base: Settings;
  suggestion: Suggestion;
  draft: Draft<Edits>;
  /** The failure that this version is meant to repair. */
  failure?: string | null;
  whyNoPreview?: string | null;
  whyNoDeploy?: string | null;
  codeOf: (edits: Edits) => Pick<NewVersion, "code" | "files" | "cleanup">;
  send: (version: NewVersion) => Promise<DeploymentChange>;
}

type Step = "Test" | "Preview" | "Deploy";

interface Outcome {
  tested?: TestResult;
  previewed?: VersionPreview;
  deployed?: DeploymentChange;
}

export function Workbench(props: WorkbenchProps): ReactElement {
  const { heading, children, files, base, suggestion, draft, failure = null, whyNoPreview = null, whyNoDeploy = null } = props;
  const edits = draft.value ?? NO_EDITS;
  const steps = useSteps(props, edits);
  const { data: outcome, error: refusal } = steps;

  // A mark is only right for the text that has failed.
  let errors = refusal === null ? (outcome?.tested ?? outcome?.previewed?.new)?.errors[0] : refusal.message;
  if (steps.isIdle && edits.files.length === 0) errors = failure ?? undefined;
  if (!steps.isIdle && steps.variables.files !== edits.files) errors = undefined;

  const [chosen, setChosen] = useState(() => files.find(({ path }) => placeIn(failure ?? "", path) !== null)?.path);
  const file = files.find(({ path }) => path === chosen) ?? files[0];
  const text = editedText(edits, file);
  const mistake = useMemo(() => placeIn(errors ?? "", file.path), [errors, file.path]);

  // In a narrow window, the outcome is below the editor and out of sight.
  const results = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (steps.status !== "idle") results.current?.scrollIntoView({ block: "nearest" });
  }, [steps.status]);

  const invalid = applyEdits(base, edits.settings) === null ? "Correct the options first." : null;
  const noSample = sampleOf(suggestion, edits.sample).records === "" ? "Enter sample input first." : null;
  const refusals: Record<Step, string | null> = { Test: invalid ?? noSample, Preview: whyNoPreview ?? invalid, Deploy: whyNoDeploy ?? invalid };
  const start = (step: Step) => {
    if (refusals[step] === null && !steps.isPending) steps.mutate({ step, files: edits.files });
  };
  const button = (step: Step) => (
    <ActionButton label={step} least="developer" look={step === "Deploy" ? "primary" : "plain"} opensDialog={false} refusal={refusals[step]}
      busy={steps.isPending && steps.variables.step === step} onClick={() => start(step)} />
  );

  return (
    <div className="stack deployment workbench">
      <div className="pagehead">
        {heading}
        <span className="spread" />
        <div className="row" role="group" aria-label="Actions">{button("Test")}{button("Preview")}{button("Deploy")}</div>
      </div>
      {children}
      <div className="workbench-columns">
        <Panel title="Code" flush aside={<FileChooser paths={files.map(({ path }) => path)} path={file.path} onChange={setChosen} />}>
          <CodeEditor label="Code" fileName={file.path} text={text} mistake={mistake} onRun={() => start("Test")}
            onChange={(changed) => draft.set(withText(edits, file, changed))} />
          <DraftLine draft={draft} />
        </Panel>
        <div className="stack">
          <Panel title="Try it">
            <div className="stack">
              <SampleFields suggestion={suggestion} edits={edits.sample} hasLookup={/\.lookup\(|FOR SYSTEM_TIME/i.test(text)}
                onChange={(sample) => draft.set({ ...edits, sample })} />
              <div className="stack steps" ref={results}>
                {steps.isIdle && <p className="dim small">A test runs the code on these records, without stored state, secrets or network. It changes nothing.</p>}
                {steps.isPending && <p className="dim small" role="status">{PROGRESS[steps.variables.step]}</p>}
                {refusal !== null && <ErrorBanner text={refusal.message} />}
                {outcome !== undefined && steps.variables.files !== edits.files && <p className="dim small">The code has changed since this result.</p>}
                {outcome?.tested !== undefined && <TestOutcome result={outcome.tested} />}
                {outcome?.previewed !== undefined && <PreviewResult preview={outcome.previewed} isRepair={failure !== null} />}
              </div>
            </div>
          </Panel>
          <Panel title="Settings">
            <div className="stack"><SettingsFields base={base} edits={edits.settings} onChange={(settings) => draft.set({ ...edits, settings })} /></div>
          </Panel>
        </div>
      </div>
    </div>
  );
}

const PROGRESS: Record<Step, string> = {
  Test: "Running the code on the sample…",
  Preview: "Running both versions…",
  Deploy: "Starting the version, and waiting for its first checkpoint…",
};

/** Runs one step at a time. Its variables have the edited files that the step has used. */
function useSteps({ target, base, suggestion, draft, codeOf, send }: WorkbenchProps, edits: Edits) {
  const refresh = useRefresh();

  const run = async ({ step }: { step: Step; files: TextFile[] }): Promise<Outcome> => {
    const version = { ...(applyEdits(base, edits.settings) ?? base), ...codeOf(edits) };
    if (step === "Test") return { tested: await testVersion(target, version, sampleOf(suggestion, edits.sample)) };
    if (step === "Preview") return { previewed: await previewOn(target, version, suggestion, edits.sample) };

    // The deployment's page must not open with the failure that this version has repaired. After a refusal, this page has
    // to show the version that caused it.
    const deployed = await send(version).finally(refresh);
    announce(deployed);

    // A version that is still starting may yet fail, and then its author needs the draft.
    if (deployed.status !== "changing") draft.set(editsSince(edits, draft.latest() ?? edits));
    return { deployed };
  };

  // A user who has left the page would otherwise never hear that the deployment has failed.
  const isShown = useRef(false);
  useEffect(() => {
    isShown.current = true;
    return () => {
      isShown.current = false;
    };
  }, []);
  const reportElsewhere = ({ message }: Error, { step }: { step: Step }) => {
    if (isShown.current || step !== "Deploy") return;
    notifications.show({ color: "danger", title: `Deploying ${target.name} has failed`, message, autoClose: false, closeButtonProps: { "aria-label": "Close the message" } });
  };

  const steps = useMutation({ mutationFn: run, onError: reportElsewhere, gcTime: 0 });
  const finish = ({ deployed }: Outcome) => {
    if (deployed !== undefined) navigate(href(["deployment", target.name], { owner: target.owner }));
  };
  return { ...steps, mutate: (variables: Parameters<typeof run>[0]) => steps.mutate(variables, { onSuccess: finish }) };
}

function DraftLine({ draft }: { draft: Draft<Edits> }): ReactElement {
  const [isAsking, setAsking] = useState(false);
  return (
    <div className="partline row dim small draftline">
      <span>Ctrl+Enter tests. Esc and then Tab leaves the editor.</span>
      <span className="spread" />
      {draft.value !== null && (
        <>
          {draft.isStored ? <span>Your draft is kept until you close this tab or sign out.</span> : <span className="refusal" role="alert">The browser cannot store this draft, so a reload loses it.</span>}
          <button type="button" className="plainbutton" onClick={() => setAsking(true)}>Discard the draft</button>
        </>
      )}
      <ConfirmDialog opened={isAsking} title="Discard the draft?" confirm="Discard" danger onConfirm={() => draft.set(null)} onClose={() => setAsking(false)}>
        <p>Your edits to all files and settings will be lost.</p>
      </ConfirmDialog>
    </div>
  );
}
