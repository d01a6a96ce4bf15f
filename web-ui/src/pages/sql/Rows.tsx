/** The rows of a result or a table. */
import type { SqlColumn } from "../../api/types";
import { formatCount } from "../../format/numbers";
import { usePaged } from "../../ui/paged";
import { isNumeric, type Row } from "./table";
import "./sql.css";

const CELL_CHARS_MAX = 10_000;

export function Rows({ columns, rows }: { columns: readonly SqlColumn[]; rows: readonly Row[] }) {
  const [shown, more] = usePaged(rows, "rows");
  const looks = columns.map(({ type }) => (isNumeric(type) ? "num" : undefined));
  return (
    <>
      <div className="tall" tabIndex={0} role="group" aria-label="Rows (scrollable)">
        <table className="table sqlrows" aria-label="Rows">
          <thead>
            <tr>{columns.map(({ name, type }, at) => <th key={at} scope="col" className={looks[at]}><strong>{name}</strong> {type}</th>)}</tr>
          </thead>
          <tbody>
            {shown.map(({ id, cells }) => <tr key={id}>{cells.map((cell, at) => <td key={at} className={looks[at]}><Cell text={cell} /></td>)}</tr>)}
          </tbody>
        </table>
      </div>
      {more}
    </>
  );
}

function Cell({ text }: { text: string | null }) {
  if (text === null) return <i className="dim">NULL</i>;
  if (text.length <= CELL_CHARS_MAX) return text;
  return <>{text.slice(0, CELL_CHARS_MAX)}<i className="dim"> … {formatCount(text.length - CELL_CHARS_MAX)} more characters</i></>;
}
