/** Shows a failure in the same way on every page: the cause, its details, the remedy and a collapsed stack trace. */
import type { ReactElement } from "react";
import { parseFailure } from "../format/failure";
import { plural } from "../format/numbers";

interface FailureTextProps {
  text: string;
  /** The error code, if the page already shows it. */
  shownCode?: string;
}

export function FailureText({ text, shownCode }: FailureTextProps): ReactElement {
  const { cause, details, frames, remedy } = parseFailure(text, shownCode);
  return (
    <div className="failure">
      <p className="failure-cause">{cause}</p>
      {details.length > 0 && <p className="failure-details">{details.join("\n")}</p>}
      {remedy !== null && <p className="failure-remedy"><strong>What to do:</strong> {remedy}</p>}
      {frames.length > 0 && (
        <details>
          <summary className="small">Stack trace ({plural(frames.length, "frame")})</summary>
          <ol className="backtrace" aria-label="Stack trace, innermost frame first" data-testid="backtrace">
            {frames.map((frame, at) => <li key={at}>{frame.place !== null && <span className="dim">{frame.place} </span>}{frame.name}</li>)}
          </ol>
        </details>
      )}
    </div>
  );
}
