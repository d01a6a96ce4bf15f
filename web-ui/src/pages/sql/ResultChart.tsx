/** A bar chart of a numeric column, in the order of the result. */
import { Checkbox, NativeSelect } from "@mantine/core";
import { useState } from "react";
import type { SqlColumn } from "../../api/types";
import { BARS_MAX, barsOf } from "./bars";
import { isNumeric, type Row } from "./table";

export function ResultChart({ columns, rows }: { columns: readonly SqlColumn[]; rows: readonly Row[] }) {
  const all = columns.map(({ name }, at) => ({ value: String(at), label: name }));
  const numeric = all.filter((_, at) => isNumeric(columns[at]?.type ?? ""));
  const [isShown, setShown] = useState(false);
  const [label, setLabel] = useState("0");
  const [value, setValue] = useState(numeric.at(-1)?.value);
  if (value === undefined) return null;
  return (
    <>
      <div className="partline row">
        <Checkbox label="Show a chart" checked={isShown} onChange={(event) => setShown(event.currentTarget.checked)} />
        {isShown && (
          <>
            of <NativeSelect aria-label="Values" data={numeric} value={value} onChange={(event) => setValue(event.currentTarget.value)} />
            by <NativeSelect aria-label="Labels" data={all} value={label} onChange={(event) => setLabel(event.currentTarget.value)} />
            {rows.length > BARS_MAX && <span className="dim small">The chart shows the first {BARS_MAX} rows.</span>}
          </>
        )}
      </div>
      {isShown && (
        <ol className="partline sqlbars" aria-label="Chart">
          {barsOf(rows, Number(label), Number(value)).map((bar) => (
            <li key={bar.id}>
              <span className="ellipsis">{bar.label}</span>
              <span><i style={{ marginLeft: `${bar.start * 100}%`, width: `${bar.width * 100}%` }} /></span>
              <span className="num ellipsis">{bar.text}</span>
            </li>
          ))}
        </ol>
      )}
    </>
  );
}
