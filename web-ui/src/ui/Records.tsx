/** Numbered records as text. Follows new ones unless the user scrolls up. */
import { useLayoutEffect, useRef } from "react";
import type { NumberedRecord } from "../live/records";

export function Records({ label, records, follow = false }: { label: string; records: readonly NumberedRecord[]; follow?: boolean }) {
  const box = useRef<HTMLOListElement>(null);
  const atEnd = useRef(follow);
  useLayoutEffect(() => {
    if (atEnd.current && box.current !== null) box.current.scrollTop = box.current.scrollHeight;
  }, [records]);
  return (
    <ol className="log numbered" ref={box} tabIndex={0} aria-label={label} onScroll={({ currentTarget: list }) => {
      atEnd.current = follow && list.scrollHeight - list.scrollTop - list.clientHeight < 24;
    }}>
      {records.map(({ number, text, isCut }) => (
        <li key={number}>
          <span className="dim">{number}</span>
          <span><span data-testid="record">{text}</span>{isCut && <span className="dim"> … shortened</span>}</span>
        </li>
      ))}
    </ol>
  );
}
