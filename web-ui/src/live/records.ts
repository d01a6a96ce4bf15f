/** Records as the page keeps them. */

/** A record may have 4 MiB; the page keeps its beginning. */
export const RECORD_CHARACTERS_MAX = 2_000;

export interface NumberedRecord {
  number: number;
  text: string;
  isCut: boolean;
}

export function recordOf(number: number, text: string): NumberedRecord {
  const isCut = text.length > RECORD_CHARACTERS_MAX;
  // A slice alone would keep the whole text in memory.
  return { number, text: isCut ? structuredClone(text.slice(0, RECORD_CHARACTERS_MAX)) : text, isCut };
}
