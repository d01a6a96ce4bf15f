/** Compares two texts line by line. */

export interface DiffLine {
  /** A `gap` stands for unchanged lines that are left out. */
  kind: "same" | "removed" | "added" | "gap";
  text: string;
}

/** Unchanged lines that are shown on each side of a change. */
const CONTEXT_LINES = 3;

/** If the changed parts have more pairs of lines than this, they are shown as replaced completely. */
const PAIRS_MAX = 4_000_000;

/** Returns the changed lines with their context, or nothing if the texts are equal. */
export function diffLines(before: string, after: string): DiffLine[] {
  if (before === after) return [];
  const [old, fresh] = [linesOf(before), linesOf(after)];

  let start = 0;
  while (start < old.length && old[start] === fresh[start]) start += 1;
  let end = 0;
  while (end < Math.min(old.length, fresh.length) - start && old.at(-1 - end) === fresh.at(-1 - end)) end += 1;

  const changed = align(old.slice(start, old.length - end), fresh.slice(start, fresh.length - end));
  return withoutFarLines([...marked("same", old.slice(0, start)), ...changed, ...marked("same", old.slice(old.length - end))]);
}

/** Each line keeps its line break, so that a change of that alone also shows. */
function linesOf(text: string): string[] {
  return text.match(/[^\n]*\n|[^\n]+/g) ?? [];
}

function marked(kind: DiffLine["kind"], lines: string[]): DiffLine[] {
  return lines.map((line) => ({ kind, text: line.replace(/\r?\n$/, "") }));
}

/** Keeps the longest sequence of lines that both have. */
function align(old: string[], fresh: string[]): DiffLine[] {
  if (old.length * fresh.length > PAIRS_MAX) return [...marked("removed", old), ...marked("added", fresh)];

  const width = fresh.length + 1;
  const table = new Uint16Array((old.length + 1) * width);
  const common = (oldAt: number, freshAt: number) => table[oldAt * width + freshAt] ?? 0;
  for (let oldAt = old.length - 1; oldAt >= 0; oldAt -= 1) {
    for (let freshAt = fresh.length - 1; freshAt >= 0; freshAt -= 1) {
      const isSame = old[oldAt] === fresh[freshAt];
      table[oldAt * width + freshAt] = isSame ? common(oldAt + 1, freshAt + 1) + 1 : Math.max(common(oldAt + 1, freshAt), common(oldAt, freshAt + 1));
    }
  }

  const lines: DiffLine[] = [];
  let [oldAt, freshAt] = [0, 0];
  while (oldAt < old.length && freshAt < fresh.length) {
    if (old[oldAt] === fresh[freshAt]) {
      lines.push(...marked("same", old.slice(oldAt, oldAt + 1)));
      oldAt += 1;
      freshAt += 1;
    } else if (common(oldAt + 1, freshAt) >= common(oldAt, freshAt + 1)) {
      lines.push(...marked("removed", old.slice(oldAt, oldAt + 1)));
      oldAt += 1;
    } else {
      lines.push(...marked("added", fresh.slice(freshAt, freshAt + 1)));
      freshAt += 1;
    }
  }
  return [...lines, ...marked("removed", old.slice(oldAt)), ...marked("added", fresh.slice(freshAt))];
}

function withoutFarLines(lines: DiffLine[]): DiffLine[] {
  const shown: DiffLine[] = [];
  for (const [at, line] of lines.entries()) {
    const isNear = lines.slice(Math.max(0, at - CONTEXT_LINES), at + CONTEXT_LINES + 1).some(({ kind }) => kind !== "same");
    if (isNear) shown.push(line);
    else if (shown.at(-1)?.kind !== "gap") shown.push({ kind: "gap", text: "" });
  }
  return shown;
}
