/**
 * Applies the user's edits to the settings of a version.
 *
 * Invariant: whatever the user has not touched stays exactly as it was, even if its field cannot show it exactly.
 */
import type { DeploymentVersion } from "../../api/types";
import { readOptions, splitArgs } from "../../format/args";
import { envOf, type Variable } from "../../ui/VariableFields";

export type Settings = Pick<DeploymentVersion, "args" | "env" | "options" | "parallelism" | "generation">;

export const NO_SETTINGS: Settings = { args: [], env: {}, options: {}, parallelism: null, generation: 0 };

/** The content of the fields that the user has changed. */
export interface SettingsEdits {
  args?: string;
  variables?: Variable[];
  options?: string;
  parallelism?: number | string;
  dropsState?: boolean;
  /** The variables and options that the user saw while editing those fields. A newer version may have others. */
  seen?: Pick<Settings, "env" | "options">;
}

type Entry = [name: string, value: string];

/** Takes the entries that the user has not touched from `now`, including those that were added or removed since. */
function rebased(edited: Entry[], seen: Record<string, string>, now: Record<string, string>): Entry[] {
  const [before, after] = [new Map(Object.entries(seen)), new Map(Object.entries(now))];
  const kept = edited.flatMap(([name, value]): Entry[] => {
    if (before.get(name) !== value) return [[name, value]];
    const current = after.get(name);
    return current === undefined ? [] : [[name, current]];
  });
  const added = [...after].filter(([name]) => !before.has(name) && !edited.some(([other]) => other === name));
  return [...kept, ...added];
}

/** Returns the same edits as if they had been made to `base`. */
export function rebaseEdits(base: Settings, edits: SettingsEdits): SettingsEdits {
  const seen = edits.seen ?? base;
  const result = { ...edits, seen: { env: base.env, options: base.options } };
  if (edits.variables !== undefined) result.variables = rebased(edits.variables, seen.env, base.env);

  // Rewriting the text while nothing has changed would move the user's caret.
  if (edits.options === undefined || writeOptions(seen.options) === writeOptions(base.options)) return result;

  const options = editedOptions(seen.options, edits.options);
  if (options === null) result.seen.options = seen.options;
  else result.options = writeOptions(Object.fromEntries(rebased(Object.entries(options), seen.options, base.options)));
  return result;
}

/** Returns null while a field is invalid. */
export function applyEdits(base: Settings, draft: SettingsEdits): (Settings & { dropsState: boolean }) | null {
  const edits = rebaseEdits(base, draft);
  const options = edits.options === undefined ? base.options : editedOptions(base.options, edits.options);
  if (options === null) return null;

  let parallelism = base.parallelism ?? null;
  if (edits.parallelism !== undefined) parallelism = edits.parallelism === "" ? null : Number(edits.parallelism);

  return {
    args: edits.args === undefined ? base.args : editedArgs(base.args, edits.args),
    env: edits.variables === undefined ? base.env : envOf(edits.variables),
    options,
    parallelism,
    generation: base.generation,
    dropsState: edits.dropsState ?? false,
  };
}

/** A text area turns each CR and CRLF into LF. */
function editedArgs(before: string[], text: string): string[] {
  const unmatched = [...before];
  return splitArgs(text).map((arg) => {
    const at = unmatched.findIndex((old) => old.replace(/\r\n?/g, "\n") === arg);
    return at < 0 ? arg : unmatched.splice(at, 1).join();
  });
}

/** A value that would not survive on one trimmed line is written as a JSON string. */
function optionLine(name: string, value: string): string {
  const line = `${name}=${value}`;
  const isPlain = !/[\r\n]/.test(value) && readOptions(line)?.[name] === value;
  return isPlain ? line : `${name}=${JSON.stringify(value)}`;
}

export function writeOptions(options: Settings["options"]): string {
  return Object.entries(options).map(([name, value]) => optionLine(name, value)).join("\n");
}

function editedOptions(before: Settings["options"], text: string): Settings["options"] | null {
  const untouched = new Map(Object.entries(before).map(([name, value]) => [optionLine(name, value), { [name]: value }]));
  const options: Settings["options"] = {};
  for (const line of text.split("\n")) {
    const option = untouched.get(line.trim()) ?? editedOption(before, line);
    if (option === null) return null;
    Object.assign(options, option);
  }
  return options;
}

/** Only a value that was shown as a JSON string is read as one. In any other, quotes are part of the value. */
function editedOption(before: Settings["options"], line: string): Settings["options"] | null {
  const option = readOptions(line);
  const [name = "", value = ""] = Object.entries(option ?? {})[0] ?? [];
  const old = Object.hasOwn(before, name) ? before[name] : undefined;
  const wasQuoted = old !== undefined && optionLine(name, old) !== `${name}=${old}`;
  if (!wasQuoted || !value.startsWith('"')) return option;

  try {
    return { [name]: JSON.parse(value) as string };
  } catch {
    return null;
  }
}
