/** Marks the line of an error until the next edit. */
import { StateEffect, StateField } from "@codemirror/state";
import { Decoration, type DecorationSet, EditorView } from "@codemirror/view";
import { type Place, wordAt } from "./places";

const LINE = Decoration.line({ class: "mistaken" });
const WORD = Decoration.mark({ tagName: "mark" });

const setMarks = StateEffect.define<DecorationSet>();

export const mistakeMarks = StateField.define<DecorationSet>({
  create: () => Decoration.none,
  update(marks, { effects, docChanged }) {
    for (const effect of effects) {
      if (effect.is(setMarks)) return effect.value;
    }
    return docChanged ? Decoration.none : marks;
  },
  provide: (field) => EditorView.decorations.from(field),
});

/** Also moves the caret to the mistake, unless the user is typing in another field. */
export function showMistake(view: EditorView, place: Place | null): void {
  const { doc } = view.state;
  if (place === null || place.line < 1) {
    view.dispatch({ effects: setMarks.of(Decoration.none) });
    return;
  }

  // An error about the end of the file may name the line after the last.
  const line = doc.line(Math.min(place.line, doc.lines));
  const [from, to] = place.column === undefined ? [0, 0] : wordAt(line.text, place.column);
  const marks = [LINE.range(line.from)];
  if (to > from) marks.push(WORD.range(line.from + from, line.from + to));

  view.dispatch({ effects: setMarks.of(Decoration.set(marks, true)), selection: { anchor: line.from + from }, scrollIntoView: true });
  if (document.activeElement?.matches("input, textarea") !== true) view.focus();
}
