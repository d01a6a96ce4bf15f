/** The fields for the records of a test or a preview. */
import { NativeSelect, Textarea } from "@mantine/core";
import type { ReactElement } from "react";
import { type SampleEdits, sampleOf, type Suggestion } from "./sample";

interface SampleFieldsProps {
  suggestion: Suggestion;
  edits: SampleEdits;
  /** Whether the code seems to have a lookup, which needs prepared responses. */
  hasLookup?: boolean;
  onChange: (edits: SampleEdits) => void;
}

export function SampleFields({ suggestion, edits, hasLookup = false, onChange }: SampleFieldsProps): ReactElement {
  const { records, source, answers } = sampleOf(suggestion, edits);
  const look = { autosize: true, maxRows: 8, spellCheck: false, classNames: { input: "mono" } };

  return (
    <>
      <Textarea {...look} label="Sample input" minRows={3} description={`One record on each line. ${edits.records === undefined ? suggestion.description : ""}`}
        value={records} onChange={(event) => onChange({ ...edits, records: event.currentTarget.value })} />
      {source !== undefined && (
        <NativeSelect label="Read by" data={suggestion.sources} value={source} onChange={(event) => onChange({ ...edits, source: event.currentTarget.value })} />
      )}
      {(hasLookup || answers !== "") && (
        <Textarea {...look} label="Responses of the lookup" description="A test sends no requests. Each record gets the next line."
          placeholder='{"status": 200, "body": {"city": "Paris"}}' value={answers} onChange={(event) => onChange({ ...edits, answers: event.currentTarget.value })} />
      )}
    </>
  );
}
