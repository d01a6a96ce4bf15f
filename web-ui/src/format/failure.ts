/** Splits the text of a failure, as `host/common/types/src/failure/display.rs` writes it. */
import { withoutTerminalCodes } from "./terminal";

export interface Frame {
  name: string;
  /** The component or file; null if the frame does not say. */
  place: string | null;
}

export interface FailureParts {
  cause: string;
  /** The lines after the cause, such as the record and the location. */
  details: string[];
  frames: Frame[];
  remedy: string | null;
}

const REMEDY = "What to do: ";
const FRAME = /^\s+at /;

/** `shownCode` is an error code that the page already shows, and that the cause therefore omits. */
export function parseFailure(text: string, shownCode?: string): FailureParts {
  const [firstLine = "", ...lines] = withoutTerminalCodes(text).split("\n");
  const parts: FailureParts = { cause: firstLine, details: [], frames: [], remedy: null };
  if (shownCode !== undefined && firstLine.startsWith(`${shownCode}: `)) {
    parts.cause = firstLine.slice(`${shownCode}: `.length);
  }

  for (const line of lines) {
    // The remedy comes last, and may span several lines.
    if (parts.remedy !== null) parts.remedy += `\n${line}`;
    else if (line.startsWith(REMEDY)) parts.remedy = line.slice(REMEDY.length);
    else if (FRAME.test(line)) parts.frames.push(parseFrame(line.replace(FRAME, "")));
    else if (line.trim() !== "") parts.details.push(line);
  }
  return parts;
}

/** "word.wasm!word[0f3a]::count" → the function without its crate's hash, and the component. */
function parseFrame(text: string): Frame {
  const at = text.indexOf("!");
  const [place, name] = at < 0 ? [null, text] : [text.slice(0, at), text.slice(at + 1)];
  return { place, name: name.replace(/\[[0-9a-f]{8,}\]/g, "") };
}
