/** An editor for one file. Only pages that load on demand may import it, because CodeMirror is large. */
import { Compartment, EditorState, type Extension, Prec, StateEffect } from "@codemirror/state";
import { EditorView, keymap } from "@codemirror/view";
import { type ReactElement, useEffect, useEffectEvent, useLayoutEffect, useRef } from "react";
import { mistakeMarks, showMistake } from "./mistake";
import type { Place } from "./places";
import { BASICS, keepLineBreaks, languageOf } from "./setup";
import "./editor.css";

const LINE_BREAKS = new Compartment();

interface CodeEditorProps {
  label: string;
  /** Decides the language. Another name starts a new editor, with its own history. */
  fileName: string;
  text: string;
  /** Each new object is marked once. */
  mistake?: Place | null;
  /** Read once, when the editor starts. */
  extension?: Extension;
  /** Without it, the text is read-only. */
  onChange?: (text: string) => void;
  /** Called for Ctrl+Enter. */
  onRun?: () => void;
}

export function CodeEditor({ label, fileName, text, mistake = null, extension = [], onChange, onRun }: CodeEditorProps): ReactElement {
  const parent = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView | null>(null);

  const change = useEffectEvent((changed: string) => onChange?.(changed));
  const run = useEffectEvent(() => onRun?.());
  const firstState = useEffectEvent(() => EditorState.create({
    doc: text,
    extensions: [
      extension,
      BASICS,
      LINE_BREAKS.of(keepLineBreaks(text)),
      mistakeMarks,
      EditorState.readOnly.of(onChange === undefined),
      EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0" }),
      Prec.high(keymap.of([{ key: "Mod-Enter", run: () => (run(), true) }])),
      EditorView.updateListener.of(({ transactions, state }) => {
        if (transactions.some((transaction) => transaction.docChanged && !transaction.isUserEvent(FROM_PAGE))) change(state.sliceDoc());
      }),
    ],
  }));

  useLayoutEffect(() => {
    if (parent.current === null) return undefined;
    const created = new EditorView({ parent: parent.current, state: firstState() });
    view.current = created;

    const addLanguage = (language: Extension) => {
      if (view.current === created) created.dispatch({ effects: StateEffect.appendConfig.of(language) });
    };
    // If the download fails, the editor works without colours.
    languageOf(fileName).then(addLanguage, () => {});

    return () => {
      view.current = null;
      created.destroy();
    };
  }, [fileName]);

  // A later effect could run after the next keystroke, and undo it.
  useLayoutEffect(() => {
    const state = view.current?.state;
    if (state === undefined || state.sliceDoc() === text) return;
    // The new text may have another kind of line break.
    view.current?.dispatch({ effects: LINE_BREAKS.reconfigure(keepLineBreaks(text)) });
    view.current?.dispatch({ changes: { from: 0, to: state.doc.length, insert: text }, userEvent: FROM_PAGE });
  }, [text]);

  useEffect(() => {
    if (view.current !== null) showMistake(view.current, mistake);
  }, [mistake, fileName]);

  return <div className="editor" ref={parent} />;
}

/** Marks a change that the page has made, and that it therefore need not hear about. */
const FROM_PAGE = "page";
