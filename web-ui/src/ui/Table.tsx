/** A paged table that scrolls sideways in a narrow window. Its first column names the row. */
import type { ReactNode } from "react";
import { usePaged } from "./paged";
import { useSearch } from "./search";

export interface TableColumn<Row> {
  label: string;
  numeric?: boolean;
  cell: (row: Row) => ReactNode;
}

interface TableProps<Row> {
  label: string;
  columns: readonly TableColumn<Row>[];
  rows: readonly Row[];
  rowKey: (row: Row) => string;
  /** Gives a long table a search box that matches this text. */
  searchText?: (row: Row) => string;
  /** Buttons at the end of each row. */
  actions?: ((row: Row) => ReactNode) | undefined;
  /** Shown instead of a table without rows. */
  empty?: ReactNode;
}

export function Table<Row>({ label, columns, rows, rowKey, searchText, actions, empty }: TableProps<Row>) {
  const [found, search] = useSearch(rows, label, searchText);
  const [shown, more] = usePaged(found, "rows");
  if (rows.length === 0) return empty;
  return (
    <>
      {search}
      <div className="scroll-x" tabIndex={0} role="group" aria-label={`${label}: scrolls`}>
        <table className="table list" aria-label={label}>
          <thead>
            <tr>
              {columns.map((column) => <th key={column.label} scope="col" className={column.numeric ? "num" : undefined}>{column.label}</th>)}
              {actions !== undefined && <th scope="col"><span className="visually-hidden">Actions</span></th>}
            </tr>
          </thead>
          <tbody>
            {shown.map((row) => (
              <tr key={rowKey(row)}>
                {columns.map((column, at) => at === 0
                  ? <th key={column.label} scope="row">{column.cell(row)}</th>
                  : <td key={column.label} className={column.numeric ? "num" : undefined}>{column.cell(row)}</td>)}
                {actions !== undefined && <td><div className="rowactions">{actions(row)}</div></td>}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {more}
    </>
  );
}
