/** Requests about streams. */
import { getJson, getText, request, sendJson } from "./client";
import type { Appended, StreamList, StreamSettings } from "./types";
import { pathOf } from "./urls";

/** `crypto.randomUUID` exists only on pages with TLS. */
export function newIdempotencyKey(): string {
  return crypto.getRandomValues(new Uint32Array(4)).join("-");
}

/** With `isJson`, the text is one record. Otherwise each of its lines is. */
export function contentTypeOf(isJson: boolean): string {
  return isJson ? "application/json" : "text/plain; charset=utf-8";
}

export async function append(stream: string, text: string, headers: Record<string, string>): Promise<Appended> {
  return (await (await request("POST", pathOf("streams", stream), text, headers)).json()) as Appended;
}

export function receiptOf({ first, next }: Appended): string {
  if (next === first) return "The text has no record.";
  return next - first === 1 ? `Stored as record ${first}.` : `Stored as records ${first} to ${next - 1}.`;
}

export async function configureStream(stream: string, settings: StreamSettings): Promise<void> {
  await sendJson("PATCH", pathOf("streams", stream), settings);
}

/** Returns a stream's last records, one on each line. */
export async function lastRecords(name: string, count: number): Promise<string> {
  const stream = (await getJson<StreamList>("/streams")).streams.find((listed) => listed.name === name);
  if (stream === undefined || stream.first === stream.next) return "";

  const from = Math.max(stream.first, stream.next - count);
  return await getText(`${pathOf("streams", name)}?from=${from}&limit=${count}`);
}
