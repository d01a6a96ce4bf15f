/** An event that the user sends to a stream, and the command that does the same. */
import { contentTypeOf } from "../../../api/streams";
import { joinArgs } from "../../../format/args";

export interface StreamEvent {
  body: string;
  /** Values for the headers that the stream stores, by their names in lower case. */
  headers: Record<string, string>;
}

/** Returns the name of the draft that has the next event for a stream. */
export function eventDraftName(stream: string): string {
  return `event/${stream}`;
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Returns whether a text begins like a JSON object, although some of its lines are no JSON. */
export function isBrokenJson(text: string): boolean {
  const lines = text.split("\n").filter((line) => line.trim() !== "");
  return text.trimStart().startsWith("{") && !isJson(text) && !lines.every(isJson);
}

/** JSON is sent as such, so that it stays one record even if it has several lines. */
export function headersOf({ body, headers }: StreamEvent): Record<string, string> {
  const filled = Object.entries(headers).filter(([, value]) => value !== "");
  return { "content-type": contentTypeOf(isJson(body)), ...Object.fromEntries(filled) };
}

export function curlCommand(url: string, headers: Record<string, string>, body: string, needsToken: boolean): string {
  const lines = [`curl ${joinArgs([url])}`];
  if (needsToken) lines.push('-H "Authorization: Bearer $TOKEN"');
  for (const [name, value] of Object.entries(headers)) lines.push(joinArgs(["-H", `${name}: ${value}`]));

  // With any other option, curl would read a body that starts with @ from a file.
  lines.push(joinArgs(["--data-raw", body]));
  return lines.join(" \\\n  ");
}
