/** A text area on top of an invisible copy of its text, which gives it its height, line numbers and the mark of a mistake. */
import { Button } from "@mantine/core";
import { type KeyboardEvent, useEffect, useRef, useState } from "react";
import type { SqlError } from "../../api/types";
import { type Completion, completions } from "./completion";
import { offsetOf, splitAt } from "./scripts";

interface EditorProps {
  text: string;
  /** A mistake in exactly this text. */
  mistake: SqlError | null;
  names: readonly string[];
  onChange: (text: string) => void;
  onRun: () => void;
}

export function Editor({ text, mistake, names, onChange, onRun }: EditorProps) {
  const area = useRef<HTMLTextAreaElement>(null);
  const mark = useRef<HTMLElement>(null);
  // Names are offered only where the user has just typed.
  const [caret, setCaret] = useState<number | null>(null);
  useEffect(() => {
    if (mistake === null || area.current === null) return;
    const at = offsetOf(area.current.value, mistake);
    area.current.focus({ preventScroll: true });
    area.current.setSelectionRange(at, at);
    mark.current?.scrollIntoView({ block: "nearest" });
  }, [mistake]);
  const lines = text.split("\n").map((line, at) => {
    if (at + 1 !== mistake?.line) return <div key={at}>{line}</div>;
    const [before, word, rest] = splitAt(line, mistake.column);
    return <div key={at} className="mistaken">{before}<mark ref={mark}>{word || " "}</mark>{rest}</div>;
  });
  const offered = caret === null ? [] : completions(text, caret, names);
  const complete = ({ text: name, start }: Completion) => {
    if (area.current === null || caret === null) return;
    area.current.setRangeText(name, start, caret, "end");
    area.current.focus();
    setCaret(null);
    onChange(area.current.value);
  };
  const press = (event: KeyboardEvent) => {
    if (event.key === "Escape") setCaret(null);
    if (event.key === "Tab" && !event.shiftKey && offered[0] !== undefined) {
      event.preventDefault();
      complete(offered[0]);
    } else if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) {
      event.preventDefault();
      if (!event.repeat) onRun();
    }
  };
  return (
    <>
      <div className="sqleditor">
        <div>
          <div className="sqlcopy" aria-hidden="true">{lines}</div>
          <textarea ref={area} aria-label="Statements" aria-invalid={mistake !== null} aria-describedby={mistake === null ? undefined : "sql-mistake"}
            spellCheck={false} autoCapitalize="off" autoCorrect="off" value={text} onKeyDown={press}
            onSelect={({ currentTarget: { selectionStart } }) => setCaret((typed) => (typed === selectionStart ? typed : null))}
            onChange={({ currentTarget }) => {
              setCaret(currentTarget.selectionStart);
              onChange(currentTarget.value);
            }} />
        </div>
      </div>
      {names.length > 0 && (
        <div className="sqlnames" role="group" aria-label="Completions" aria-live="polite">
          {offered.map((one) => <Button key={one.name} variant="default" size="compact-xs" onClick={() => complete(one)}>{one.name}</Button>)}
          <span className="dim small">{offered.length > 0 ? "Tab accepts the first suggestion; Esc dismisses the list." : "Type to complete names from the catalog."}</span>
        </div>
      )}
    </>
  );
}
