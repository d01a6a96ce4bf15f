/** Places the bars of a result's chart. */
import type { Row } from "./table";

export const BARS_MAX = 100;

export interface Bar {
  id: number;
  label: string;
  text: string;
  /** Shares of the chart's width. A bar reaches from zero to its value. */
  start: number;
  width: number;
}

export function barsOf(rows: readonly Row[], label: number, value: number): Bar[] {
  const amountOf = ({ cells }: Row) => (Number.isFinite(Number(cells[value])) ? Number(cells[value]) : 0);
  const shown = rows.slice(0, BARS_MAX);
  const least = Math.min(0, ...shown.map(amountOf));
  const range = Math.max(0, ...shown.map(amountOf)) - least || 1;
  return shown.map((row) => ({
    id: row.id,
    label: row.cells[label] ?? "NULL",
    text: row.cells[value] ?? "NULL",
    start: (Math.min(0, amountOf(row)) - least) / range,
    width: Math.abs(amountOf(row)) / range,
  }));
}
