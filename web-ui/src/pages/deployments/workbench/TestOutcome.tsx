/** What code has done with sample records. */
import type { ReactElement } from "react";
import type { TestResult } from "../../../api/types";
import { plural } from "../../../format/numbers";
import { withoutTerminalCodes } from "../../../format/terminal";
import { ErrorBanner } from "../../../ui/ErrorBanner";

export function TestOutcome({ result }: { result: TestResult }): ReactElement {
  const { passed, errors, output, log, notes } = result;
  const emitted = output.reduce((sum, { count }) => sum + count, 0);

  return (
    <section className="stack outcome" aria-label="Test">
      {passed && <p className="banner tone-ok" role="status"><strong>The test has passed,</strong> with {plural(emitted, "record")} of output.</p>}
      {errors.map((error, index) => <ErrorBanner key={index} text={error} />)}
      {output.filter(({ count }) => count > 0).map(({ sink, records }, index) => (
        <Lines key={index} title={output.length === 1 ? "Output" : `Output to ${sink}`} lines={records} />
      ))}
      {log.length > 0 && <Lines title="Log" lines={log.map(withoutTerminalCodes)} />}
      {notes.length > 0 && <ul className="notes dim small">{notes.map((note) => <li key={note}>{note}</li>)}</ul>}
    </section>
  );
}

function Lines({ title, lines }: { title: string; lines: string[] }): ReactElement {
  return (
    <div>
      <p className="small wrap-anywhere"><strong>{title}</strong></p>
      <pre className="log diff" tabIndex={0}>{lines.join("\n")}</pre>
    </div>
  );
}
