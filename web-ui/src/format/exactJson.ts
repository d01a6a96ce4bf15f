/** Reads and writes JSON without rounding the numbers that a double cannot hold. */

/** Stands before the digits of such a number while it is a string. Data cannot guess it. */
const MARK = `number-${crypto.getRandomValues(new Uint32Array(4)).join("")}:`;

export function parseExactly(text: string): unknown {
  let isInString = false;
  return JSON.parse(text.replace(/\\.|"|-?\d[\d.eE+-]*/g, (token) => {
    if (token === '"') isInString = !isInString;
    return isInString || token === '"' || String(Number(token)) === token ? token : `"${MARK}${token}"`;
  }));
}

/** Takes any part of what `parseExactly` has returned. */
export function writeExactly(value: unknown, indent = 0): string {
  return JSON.stringify(value, null, indent).replace(new RegExp(`"${MARK}([^"]*)"`, "g"), "$1");
}
