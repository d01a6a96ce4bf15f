/** The parts of CodeMirror that every editor has: keys, colours and languages. */
import { defaultKeymap, history, historyKeymap, indentWithTab } from "@codemirror/commands";
import { bracketMatching, HighlightStyle, indentOnInput, indentUnit, syntaxHighlighting } from "@codemirror/language";
import { EditorState, type Extension } from "@codemirror/state";
import { EditorView, highlightSpecialChars, keymap, lineNumbers } from "@codemirror/view";
import { tags } from "@lezer/highlight";

/** The colours are variables of the page, so they follow its scheme. */
const COLOURS = HighlightStyle.define([
  { tag: [tags.keyword, tags.meta], color: "var(--m-code-keyword)" },
  { tag: [tags.string, tags.regexp], color: "var(--m-code-string)" },
  { tag: [tags.number, tags.bool, tags.null, tags.typeName], color: "var(--m-code-constant)" },
  { tag: [tags.function(tags.variableName), tags.function(tags.propertyName)], color: "var(--m-code-function)" },
  { tag: tags.comment, color: "var(--m-dim)" },
]);

export const BASICS: Extension = [
  lineNumbers(),
  highlightSpecialChars(),
  history(),
  indentOnInput(),
  bracketMatching(),
  syntaxHighlighting(COLOURS),
  EditorView.lineWrapping,
  keymap.of([...defaultKeymap, ...historyKeymap, indentWithTab]),
];

/** CodeMirror would turn every line break into LF, and so change lines that the user has not touched. */
export function keepLineBreaks(text: string): Extension {
  if (!text.includes("\r")) return [];

  const hasLoneLineFeeds = /(^|[^\r])\n/.test(text);
  const separator = hasLoneLineFeeds ? "\n" : "\r\n";
  return [EditorState.lineSeparator.of(separator), EditorView.clipboardInputFilter.of((pasted) => pasted.replace(/\r?\n/g, separator))];
}

/** Each language is a download of its own. Other files are plain text. */
export async function languageOf(fileName: string): Promise<Extension> {
  if (fileName.endsWith(".py")) {
    const { pythonLanguage } = await import("@codemirror/lang-python");
    return [pythonLanguage, indentUnit.of("    ")];
  }
  if (/\.[cm]?[jt]s$/.test(fileName)) {
    const { typescriptLanguage } = await import("@codemirror/lang-javascript");
    return typescriptLanguage;
  }
  if (fileName.endsWith(".sql")) {
    const { SQLDialect } = await import("@codemirror/lang-sql");
    return SQLDialect.define({ identifierQuotes: "`", keywords: SQL_KEYWORDS, types: SQL_TYPES }).language;
  }
  return [];
}

/** The standard's long list would also colour common names of columns. */
const SQL_KEYWORDS = "all alter and as asc between by case cast catalog create cross desc describe descriptor distinct drop else end exists "
  + "explain for freshness from full function group having hop if in inner insert interval into is join key left like limit materialized "
  + "not of on or order outer over partition primary right select session set show system_time table temporary then tumble union use "
  + "values view watermark when where with";

const SQL_TYPES = "array bigint boolean bytes date decimal double float int integer map row smallint string time timestamp timestamp_ltz "
  + "tinyint varchar";
