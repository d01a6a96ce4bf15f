/** Reads the first rows of a stored table, and leaves the rest of the response unread. */
import { request } from "../../api/client";
import { pathOf } from "../../api/urls";
import { parseExactly } from "../../format/exactJson";

export const SAMPLE_ROWS_MAX = 200;
const SAMPLE_CHARS_MAX = 4_000_000;

export interface Sample {
  rows: Record<string, unknown>[];
  isWhole: boolean;
  /** The size of the whole table. */
  bytes: number;
}

export async function readSample(name: string): Promise<Sample> {
  const response = await request("GET", pathOf("tables", name));
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  let lines: string[] = [];
  let isWhole = false;
  while (!isWhole && lines.length <= SAMPLE_ROWS_MAX && text.length < SAMPLE_CHARS_MAX) {
    const part = await reader?.read();
    isWhole = part?.done ?? true;
    text += part?.value ?? "";
    lines = text.split("\n").slice(0, -1);
  }
  await reader?.cancel();
  const rows = lines.slice(0, SAMPLE_ROWS_MAX).map((line) => parseExactly(line) as Record<string, unknown>);
  return { rows, isWhole, bytes: Number(response.headers.get("millrace-table-bytes")) };
}
