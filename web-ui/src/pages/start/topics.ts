/** The starters that the first page offers. Their code is in `code/`, and loads only with the editor. */
import type { IconName } from "../../ui/Icon";

export const LANGUAGES = { py: "Python", ts: "TypeScript", sql: "SQL" } as const;

export type Language = keyof typeof LANGUAGES;

export interface Topic {
  id: "totals" | "window" | "silence" | "webhook" | "api";
  title: string;
  text: string;
  icon: IconName;
  languages: Language[];
}

const ALL: Language[] = ["py", "ts", "sql"];

export const TOPICS: Topic[] = [
  { id: "totals", title: "Total by key", text: "Keep a running total for each item.", icon: "sum", languages: ALL },
  { id: "window", title: "Window", text: "Count each page's views every five seconds.", icon: "clock", languages: ALL },
  { id: "silence", title: "Alert on silence", text: "Notice when a device stops sending.", icon: "bell", languages: ALL },
  // SQL has no function for an HMAC.
  { id: "webhook", title: "Signed webhook", text: "Accept only requests with a valid signature.", icon: "shield", languages: ["py", "ts"] },
  { id: "api", title: "Call to an API", text: "Add what a web service knows to each event.", icon: "globe", languages: ALL },
];
