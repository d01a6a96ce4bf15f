/** How a new version's output differs from the running version's, and what the sample cannot show. */
import type { ReactElement } from "react";
import type { VersionPreview } from "../../api/types";
import { plural } from "../../format/numbers";
import { ErrorBanner } from "../../ui/ErrorBanner";
import { verdictOf } from "./verdict";

export function PreviewResult({ preview, isRepair }: { preview: VersionPreview; isRepair: boolean }): ReactElement {
  const { tone, text } = verdictOf(preview, isRepair);
  const sampled = preview.sample.reduce((sum, { count }) => sum + count, 0);
  const isInconclusive = tone === "warn";

  return (
    <section className="stack outcome" aria-label="Preview">
      <p className={`banner tone-${tone}`} role="status"><strong>{text}</strong></p>
      {preview.new.errors.map((error, index) => <ErrorBanner key={index} text={error} />)}
      {preview.differences.map(({ sink, removed, added, unchanged }) => (
        <div key={sink}>
          <p className="small wrap-anywhere"><strong>{sink}</strong>: {plural(unchanged, "record")} unchanged</p>
          <pre className="log diff" tabIndex={0}>
            {removed.map((record, index) => <del key={index}>- {record}</del>)}
            {added.map((record, index) => <ins key={index}>+ {record}</ins>)}
          </pre>
        </div>
      ))}
      <details open={isInconclusive}>
        <summary className="small">About the sample of {plural(sampled, "record")}</summary>
        {sampled > 0 && <pre className="log diff" tabIndex={0}>{preview.sample.flatMap(({ records }) => records).join("\n")}</pre>}
        <ul className="notes dim small">{preview.notes.map((note) => <li key={note}>{note}</li>)}</ul>
      </details>
    </section>
  );
}
