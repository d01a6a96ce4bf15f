/** Completes the name before the caret. */
import type { Item } from "../tables/catalog";
import { quotedName } from "./scripts";

const COMPLETIONS_MAX = 8;

export interface Completion {
  name: string;
  /** Replaces the text from `start` to the caret. */
  text: string;
  start: number;
}

/** Returns the names of objects and of the columns of tables. The catalog writes each column in backticks. */
export function namesOf(items: readonly Item[]): string[] {
  const quoted = (text: string) => [...text.matchAll(/`((?:[^`]|``)+)`/g)].map(([, name = ""]) => name.replaceAll("``", "`"));
  const columns = items.flatMap(({ declared, stored }) => stored?.columns.map(({ name }) => name) ?? quoted(declared?.statement ?? ""));
  return [...new Set([...items.filter(({ declared }) => declared?.kind !== "function").map(({ name }) => name), ...columns])];
}

export function completions(text: string, caret: number, names: readonly string[]): Completion[] {
  const line = text.slice(text.lastIndexOf("\n", caret - 1) + 1, caret);
  const word = line.split(/[^`\p{L}\p{N}_]/u).at(-1) ?? "";
  const typed = word.replace(/^`/, "");
  if (typed === "" || /^[`\p{L}\p{N}_]/u.test(text.slice(caret))) return [];
  const fitting = names.filter((name) => name !== word && name.toLowerCase().startsWith(typed.toLowerCase()));
  const written = (name: string) => (word === typed && /^[a-z_]\w*$/i.test(name) ? name : quotedName(name));
  return fitting.slice(0, COMPLETIONS_MAX).map((name) => ({ name, text: written(name), start: caret - word.length }));
}
