/** How a new version's output differs from the running version's, and what the sample cannot show. */
import type { ReactElement } from "react";
import type { PreviewVerdict, VersionPreview } from "../../api/types";
import { plural } from "../../format/numbers";
import { FailureText } from "../../ui/FailureText";

const VERDICTS: Record<PreviewVerdict, { tone: string; text: string }> = {
  same: { tone: "ok", text: "Both versions have the same output on the sample." },
  different: { tone: "info", text: "The output differs on the sample." },
  fails: { tone: "bad", text: "The new version fails on the sample." },
  unchecked: { tone: "warn", text: "The versions could not be compared." },
};

export function PreviewResult({ preview }: { preview: VersionPreview }): ReactElement {
  const { tone, text } = VERDICTS[preview.verdict];
  return (
    <section className="stack" aria-label="Preview">
      <div className={`banner tone-${tone}`} role="status">
        <strong>{text}</strong>
        {preview.new.errors.map((error, index) => <FailureText key={index} text={error} />)}
      </div>
      {preview.differences.map(({ sink, removed, added, unchanged }) => (
        <div key={sink}>
          <p className="small"><strong>{sink}</strong>: {plural(unchanged, "record")} unchanged</p>
          <pre className="log diff" tabIndex={0}>
            {removed.map((record, index) => <del key={index}>- {record}</del>)}
            {added.map((record, index) => <ins key={index}>+ {record}</ins>)}
          </pre>
        </div>
      ))}
      <ul className="notes dim small">{preview.notes.map((note) => <li key={note}>{note}</li>)}</ul>
    </section>
  );
}
