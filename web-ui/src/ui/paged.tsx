/** Shows long lists in parts, with a button for more. */
import { Button } from "@mantine/core";
import { type ReactNode, useState } from "react";
import { formatCount } from "../format/numbers";

/** Number of rows shown first, and added by each click. */
export const PAGE_ROWS = 100;

/** Returns the rows to show and a "more" button (null if all rows are shown). `what` names the rows: "vertices". */
export function usePaged<Row>(rows: readonly Row[], what: string, rowsMax = PAGE_ROWS): [readonly Row[], ReactNode] {
  const [shown, setShown] = useState(rowsMax);
  if (rows.length <= shown) return [rows, null];
  const more = (
    <div className="more row">
      <span className="dim small">{formatCount(shown)} of {formatCount(rows.length)} {what}</span>
      <Button variant="default" onClick={() => setShown(shown + rowsMax)}>Show {formatCount(Math.min(rowsMax, rows.length - shown))} more</Button>
    </div>
  );
  return [rows.slice(0, shown), more];
}
