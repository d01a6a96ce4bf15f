/** Offers the catalog's names in the editor. Only Tab accepts one, so that Enter always starts a new line. */
import { acceptCompletion, autocompletion, closeCompletion, type CompletionSource, moveCompletionSelection } from "@codemirror/autocomplete";
import { type Extension, Prec } from "@codemirror/state";
import { keymap } from "@codemirror/view";
import { useEffect, useRef, useState } from "react";
import { completions } from "./completion";

const KEYS = keymap.of([
  { key: "Tab", run: acceptCompletion },
  { key: "Escape", run: closeCompletion },
  { key: "ArrowDown", run: moveCompletionSelection(true) },
  { key: "ArrowUp", run: moveCompletionSelection(false) },
]);

export function useNameCompletion(names: readonly string[]): Extension {
  // The editor takes its extension once, but the catalog changes.
  const latest = useRef(names);
  useEffect(() => {
    latest.current = names;
  });

  const [extension] = useState(() => {
    const source: CompletionSource = ({ state, pos }) => {
      const line = state.doc.lineAt(pos);
      const offered = completions(line.text, pos - line.from, latest.current);
      if (offered[0] === undefined) return null;
      return { from: line.from + offered[0].start, filter: false, options: offered.map(({ name, text }) => ({ label: name, apply: text })) };
    };
    return [autocompletion({ override: [source], defaultKeymap: false, icons: false, interactionDelay: 0 }), Prec.high(KEYS)];
  });
  return extension;
}
