/** The first rows of a stored table. */
import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import type { ReactElement } from "react";
import { keys } from "../../api/keys";
import type { TableInfo } from "../../api/types";
import { pathOf } from "../../api/urls";
import { formatCount } from "../../format/numbers";
import { Notice, Shown } from "../../ui/states";
import { Rows } from "../sql/Rows";
import { cellOf } from "../sql/table";
import { readSample, type Sample } from "./sample";

const ROWS_POLL_MS = 3000;

export function useSample({ name, job }: TableInfo): UseQueryResult<Sample> {
  return useQuery({ queryKey: keys.path(pathOf("tables", name)), queryFn: () => readSample(name), refetchInterval: ROWS_POLL_MS, enabled: job.checkpoint != null });
}

export function SampleRows({ table }: { table: TableInfo }): ReactElement {
  const { columns, job } = table;
  const sample = useSample(table);
  if (job.checkpoint == null) return <Notice title="No rows yet">Rows appear after the job's first checkpoint.</Notice>;

  return (
    <Shown of={sample} what="Rows">
      {({ rows, isWhole }) => (
        <>
          <Rows columns={columns} rows={rows.map((row, id) => ({ id, cells: columns.map((column) => cellOf(row[column.name] ?? null)) }))} />
          <p className="partline dim small">{isWhole ? "All" : "Only"} {formatCount(rows.length)} of its rows, unordered.</p>
        </>
      )}
    </Shown>
  );
}
