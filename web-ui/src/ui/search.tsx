/** Search in long lists: in the browser, or on the server for lists that are too long to load. */
import { Button, TextInput } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { keepPreviousData, useQuery, type UseQueryResult } from "@tanstack/react-query";
import { type ReactElement, type ReactNode, useState } from "react";
import { getJson } from "../api/client";
import { keys } from "../api/keys";
import { formatCount } from "../format/numbers";
import { PAGE_ROWS } from "./paged";

/** Shorter lists have no search box. */
const SEARCH_FROM_ROWS = 10;

const TYPING_PAUSE_MS = 250;

interface SearchBarProps {
  label: string;
  text: string;
  onChange: (text: string) => void;
  children: ReactNode;
}

function SearchBar({ label, text, onChange, children }: SearchBarProps): ReactElement {
  return (
    <div className="row partline">
      <TextInput type="search" aria-label={`Search: ${label}`} placeholder="Search" w={220} value={text} onChange={(event) => onChange(event.currentTarget.value)} />
      {children}
    </div>
  );
}

/** Returns the rows whose text matches, and the search box. Without `textOf`, there is no search. */
export function useSearch<Row>(rows: readonly Row[], label: string, textOf?: (row: Row) => string): [readonly Row[], ReactNode] {
  const [text, setText] = useState("");
  if (textOf === undefined || (rows.length < SEARCH_FROM_ROWS && text === "")) return [rows, null];

  const wanted = text.trim().toLowerCase();
  const found = rows.filter((row) => textOf(row).toLowerCase().includes(wanted));
  const bar = (
    <SearchBar label={label} text={text} onChange={setText}>
      <span className="dim small">{formatCount(found.length)} of {formatCount(rows.length)}</span>
    </SearchBar>
  );
  return [found, bar];
}

/** Loads one page of a path that takes `search`, `offset` and `limit`. Also returns the controls that choose the page. */
export function useServerSearch<List extends { total?: number }>(path: string, label: string, pollMs: number): [UseQueryResult<List>, ReactNode] {
  const [text, setText] = useState("");
  const [offset, setOffset] = useState(0);
  const [wanted] = useDebouncedValue(text.trim().toLowerCase(), TYPING_PAUSE_MS);

  const page = `${path}?search=${encodeURIComponent(wanted)}&offset=${offset}&limit=${PAGE_ROWS}`;
  const found = useQuery({ queryKey: keys.path(page), queryFn: () => getJson<List>(page), refetchInterval: pollMs, placeholderData: keepPreviousData });
  const total = found.data?.total ?? 0;
  const end = Math.min(total, offset + PAGE_ROWS);

  const search = (typed: string) => {
    setText(typed);
    setOffset(0);
  };
  const bar = (
    <SearchBar label={label} text={text} onChange={search}>
      {offset < end && <span className="dim small">{formatCount(offset + 1)} to {formatCount(end)} of {formatCount(total)}</span>}
      {(offset > 0 || end < total) && (
        <>
          <Button variant="default" disabled={offset === 0} onClick={() => setOffset(offset - PAGE_ROWS)}>Previous</Button>
          <Button variant="default" disabled={end === total} onClick={() => setOffset(end)}>Next</Button>
        </>
      )}
    </SearchBar>
  );
  return [found, bar];
}
