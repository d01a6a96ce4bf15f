/** Shows why a request or a test has failed. A traceback keeps its lines and their indentation. */
import type { ReactElement } from "react";
import { withoutTerminalCodes } from "../format/terminal";

export function ErrorBanner({ text }: { text: string }): ReactElement {
  const [cause, ...lines] = withoutTerminalCodes(text).split("\n");
  return (
    <div className="banner tone-bad wrap-anywhere" role="alert">
      <p>{cause}</p>
      {lines.length > 0 && <pre className="traceback">{lines.join("\n")}</pre>}
    </div>
  );
}
