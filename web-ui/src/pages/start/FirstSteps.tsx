/** What an empty account sees first: starters, each three clicks away from its first answer. */
import type { ReactElement } from "react";
import type { ListedJob } from "../../api/types";
import { isTerminal } from "../../live/jobs";
import { Link } from "../../router";
import { Panel } from "../../ui/parts";
import { Starters } from "./Starters";

/** `jobs` are the runs of the example query. */
export function FirstSteps({ jobs, onHide }: { jobs: readonly ListedJob[]; onHide: () => void }): ReactElement {
  const example = jobs.find(({ state }) => !isTerminal(state));

  return (
    <Panel title="Deploy your first job" testid="first-steps" aside={<button type="button" className="plainbutton small" onClick={onHide}>Hide</button>}>
      <div className="stack starters-intro">
        <p>Choose a starter, deploy it, and send it an event. You can change its code before or afterwards.</p>
        <Starters />
        <p className="dim">
          Or <Link to={["deployments"]}>deploy your own files</Link>, <Link to={["sql", "example"]}>run an example query</Link>,
          or <Link to={["account", "tokens"]}>create a token</Link> for the command line.
          {example !== undefined && <> The example query holds a slot until you <Link to={["job", example.jid]}>cancel its job</Link>.</>}
        </p>
      </div>
    </Panel>
  );
}
