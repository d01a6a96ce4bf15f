/** Removes the codes with which programs colour their output or move a terminal's cursor. */

/** The escape character. The log of a process spells it out, so that a job cannot control an operator's terminal. */
const ESCAPE = String.raw`(?:\x1b|\\u\{1b\})`;
const BELL = String.raw`(?:\x07|\\u\{7\})`;

/** Colours and cursor movements, such as `ESC[1;31m`. */
const CONTROL_SEQUENCE = String.raw`\[[0-?]*[ -/]*[@-~]`;

/** Window titles and the targets of links. The limit keeps a line of unterminated commands from taking quadratic time. */
const COMMAND = String.raw`\][^\n]{0,2048}?(?:${BELL}|${ESCAPE}\\)`;

/** `tput sgr0` also selects the character set. */
const CHARACTER_SET = String.raw`\(B`;

const CODE = new RegExp(`${ESCAPE}(?:${CONTROL_SEQUENCE}|${COMMAND}|${CHARACTER_SET})`, "g");

export function withoutTerminalCodes(text: string): string {
  return text.replace(CODE, "");
}
