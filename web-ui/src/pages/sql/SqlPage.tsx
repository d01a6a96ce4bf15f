/** An editor for SQL, with the plan and the results of its script. A link may choose the text, but never runs it. */
import { Button, NativeSelect } from "@mantine/core";
import { useState } from "react";
import { useDraft } from "../../api/drafts";
import { useBundles } from "../../api/queries";
import { useMay } from "../../api/session";
import { CodeEditor } from "../../editor/CodeEditor";
import { Link, type Route } from "../../router";
import { ActionButton } from "../../ui/ActionButton";
import { Panel } from "../../ui/parts";
import { usePageTitle } from "../../ui/usePageTitle";
import { EXAMPLE_SCRIPT } from "../start/example";
import { useCatalog } from "../tables/catalog";
import { namesOf } from "./completion";
import { Results } from "./Results";
import type { Run } from "./run";
import { IN_EDITOR, NEW_TABLE, SAMPLE, streamQuery, tableQuery } from "./scripts";
import { useNameCompletion } from "./useNameCompletion";
import { isCancellable, useRun } from "./useRun";
import "./sql.css";

export default function SqlPage({ route }: { route: Route }) {
  usePageTitle("SQL");
  const completion = useNameCompletion(namesOf(useCatalog().data ?? []));
  const draft = useDraft<string>(route.path.join("/"));
  const text = draft.value ?? firstScript(route);
  const [functions, setFunctions] = useState("");
  const mayRun = useMay("developer");
  const { run, start, cancel } = useRun();
  // A mistake that is reported after an edit would mark the wrong place.
  const [isEdited, setEdited] = useState(false);
  const savepoint = route.query.get("savepoint");
  const mistake = run?.description?.error ?? null;
  const plan = run?.description?.plan ?? "";
  const hasFunctions = /\bFUNCTION\b/i.test(text);

  const send = (plansOnly: boolean) => {
    if (run?.state === "planning") return;
    setEdited(false);
    const options = savepoint ? { "execution.state-recovery.path": savepoint } : null;
    start({ declarations: IN_EDITOR, statement: text, functions: (hasFunctions && functions) || null, options }, plansOnly);
  };
  const edit = (changed: string) => {
    setEdited(true);
    draft.set(changed);
  };

  return (
    <>
      <div className="pagehead"><h1>SQL</h1></div>
      <div className="stack">
        <Panel title="Script" aside={<span className="dim small">The catalog keeps declarations that are not TEMPORARY</span>} flush>
          {savepoint && <p className="partline wrap-anywhere">The job starts from <code>{savepoint}</code>. <Link to={route.path}>Start without state</Link></p>}
          <CodeEditor label="Statements" fileName="script.sql" text={text} mistake={isEdited ? null : mistake} extension={completion}
            onChange={edit} onRun={() => send(!mayRun)} />
          {mistake !== null && (
            <p className="partline refusal sqlmessage" role="alert"><strong>Line {mistake.line}, column {mistake.column}:</strong> {mistake.message}</p>
          )}
          <div className="partline row sqlbuttons">
            <ActionButton label="Run" least="developer" look="primary" opensDialog={false} onClick={() => send(false)} />
            <Button variant="default" onClick={() => send(true)}>Explain</Button>
            <Button variant="default" disabled={run === null || !isCancellable(run)} onClick={cancel}>Cancel</Button>
            {hasFunctions && <Bundles value={functions} onChange={setFunctions} />}
            <span className="dim small">Ctrl+Enter runs, and Tab completes a name. Esc and then Tab leaves the editor. Leaving the page ends a SELECT.</span>
          </div>
        </Panel>
        {run !== null && mistake === null && !isOnlyExplained(run) && <Results run={run} />}
        {plan !== "" && <Panel title="Plan" flush><pre className="log sqlplan" tabIndex={0} data-testid="sql-plan">{plan}</pre></Panel>}
      </div>
    </>
  );
}

function firstScript({ path: [, kind, name] }: Route): string {
  if (kind === "example") return EXAMPLE_SCRIPT;
  if (kind === "table") return name === undefined ? NEW_TABLE : tableQuery(name);
  return name === undefined ? SAMPLE : streamQuery(name);
}

function isOnlyExplained({ state, description }: Run): boolean {
  return state === "planned" && (description?.outcome === "query" || description?.outcome === "insert");
}

function Bundles({ value, onChange }: { value: string; onChange: (id: string) => void }) {
  const bundles = useBundles().data?.files.map(({ id, name }) => ({ value: id, label: name })) ?? [];
  return (
    <NativeSelect aria-label="Bundle with the functions" maw="100%" value={value} onChange={(event) => onChange(event.currentTarget.value)}
      data={[{ value: "", label: "Choose the functions' bundle" }, ...bundles]} />
  );
}
