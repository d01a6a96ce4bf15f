/** Folds the changes of a query into its table. Numbers stay text, so none is rounded. */
import type { SqlDescription, SqlOrder } from "../../api/types";
import { parseExactly, writeExactly } from "../../format/exactJson";

export const ROWS_MAX = 20_000;

/** Maximum length of all rows' JSON. */
export const CHARS_MAX = 20_000_000;

export interface Row {
  /** Stays the same when the row is updated. */
  id: number;
  cells: readonly (string | null)[];
}

type Shape = Pick<SqlDescription, "columns" | "updating" | "order" | "limit"> & Partial<Pick<SqlDescription, "sort-types">>;

export const isNumeric = (type: string) => /^(TINYINT|SMALLINT|INT|BIGINT|FLOAT|DOUBLE|DECIMAL)\b/.test(type);

export function cellOf(value: unknown): string | null {
  if (value === null) return null;
  const json = writeExactly(value);
  return json.startsWith('"') ? (value as string) : json;
}

export class ResultTable {
  /** Number of oldest rows that have made room. Only a table without updates and order drops rows. */
  dropped = 0;
  readonly #shape: Shape;
  readonly #rows = new Map<number, Row & { chars: number }>();
  /** The ids of equal rows, by their JSON. */
  readonly #ids = new Map<string, number[]>();
  /** Deletes that have overtaken their inserts, which another subtask sends. */
  readonly #debts = new Map<string, number>();
  #next = 0;
  #chars = 0;

  constructor(shape: Shape) {
    this.#shape = shape;
  }

  get isTooLarge(): boolean {
    return this.#rows.size + this.#debts.size > ROWS_MAX || this.#chars > CHARS_MAX;
  }

  get hasReachedLimit(): boolean {
    return this.#rows.size + this.dropped >= (this.#shape.limit ?? Infinity);
  }

  apply(changes: readonly string[]): void {
    for (const change of changes) {
      const { before, after } = parseExactly(change) as { before?: unknown[]; after?: unknown[] };
      const freed = before === undefined ? undefined : this.#take(writeExactly(before));
      const isReplaced = after !== undefined && this.#put(after, freed ?? this.#next++);
      if (freed !== undefined && !isReplaced) this.#rows.delete(freed);
    }
    if (this.#shape.updating || this.#shape.order.length > 0) return;
    for (const { id, chars } of this.#rows.values()) {
      if (!this.isTooLarge) break;
      this.#rows.delete(id);
      this.#chars -= chars;
      this.dropped += 1;
    }
  }

  /** Returns the rows in the query's order, or else in that of their arrival. */
  rows(): Row[] {
    const { order, columns } = this.#shape;
    const types = [...columns.map(({ type }) => type), ...(this.#shape["sort-types"] ?? [])];
    const keys = order.map((key) => comparing(key, types[key.column] ?? ""));
    const rows = [...this.#rows.values()].sort((a, b) => keys.reduce((found, compare) => found || compare(a, b), 0));
    return types.length === columns.length ? rows : rows.map(({ id, cells }) => ({ id, cells: cells.slice(0, columns.length) }));
  }

  #take(json: string): number | undefined {
    const ids = this.#ids.get(json);
    if (ids === undefined) this.#debts.set(json, (this.#debts.get(json) ?? 0) + 1);
    else if (ids.length === 1) this.#ids.delete(json);
    this.#chars += ids === undefined ? json.length : -json.length;
    return ids?.pop();
  }

  /** Returns false if the row was already deleted. */
  #put(values: unknown[], id: number): boolean {
    const json = writeExactly(values);
    const debt = this.#debts.get(json);
    if (debt !== undefined) {
      if (debt === 1) this.#debts.delete(json);
      else this.#debts.set(json, debt - 1);
      this.#chars -= json.length;
      return false;
    }
    this.#rows.set(id, { id, cells: values.map(cellOf), chars: json.length });
    this.#chars += json.length;
    if (this.#shape.updating && !this.#ids.has(json)) this.#ids.set(json, []);
    this.#ids.get(json)?.push(id);
    return true;
  }
}

function comparing(key: SqlOrder, type: string): (a: Row, b: Row) => number {
  const compare = isNumeric(type) ? compareNumbers : ascending;
  return (one, other) => {
    const a = one.cells[key.column] ?? null;
    const b = other.cells[key.column] ?? null;
    if (a === null || b === null) return ascending(a === null, b === null) * (key["nulls-first"] ? -1 : 1);
    return key.descending ? compare(b, a) : compare(a, b);
  };
}

function ascending<T>(a: T, b: T): number {
  return Number(a > b) - Number(a < b);
}

function compareNumbers(a: string, b: string): number {
  const rounded = ascending(a === "NaN", b === "NaN") || ascending(Number(a), Number(b));
  if (rounded !== 0 || a === b || /e/i.test(a + b)) return rounded;
  // The decimals of a column have one scale.
  return ascending(BigInt(a.replace(".", "")), BigInt(b.replace(".", "")));
}
