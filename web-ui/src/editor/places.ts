/** Finds the place in a file that an error names. */
import { withoutTerminalCodes } from "../format/terminal";

/** Both count from 1, and the column in characters. */
export interface Place {
  line: number;
  column?: number;
}

/** Returns the innermost line of this file in an error or its traceback. */
export function placeIn(error: string, path: string): Place | null {
  const text = withoutTerminalCodes(error);
  const name = path.replace(/[.*+?^${}()|[\]\\]/g, "\\$&");

  // Python lists the innermost frame last, and other languages first.
  const pythonFrame = [...text.matchAll(new RegExp(`File "/?${name}", line (\\d+)`, "g"))].at(-1);
  const frame = pythonFrame ?? new RegExp(`(?:^|[\\s(])/?${name}:(\\d+)`).exec(text);
  return frame === null ? null : { line: Number(frame[1]) };
}

/** Returns where the word at a column starts and ends, as indexes of the line. */
export function wordAt(line: string, column: number): [from: number, to: number] {
  const from = Array.from(line).slice(0, Math.max(0, column - 1)).join("").length;
  const word = /^([\p{L}\p{N}_]+|'[^']*'|`[^`]*`|.)/u.exec(line.slice(from))?.[0] ?? "";
  return [from, from + word.length];
}
