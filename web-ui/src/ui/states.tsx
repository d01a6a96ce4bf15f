/** Placeholders for missing data: loading, empty, not available, failed. */
import { Button } from "@mantine/core";
import type { ReactNode } from "react";
import { ApiError } from "../api/errors";

/** `busy`: the data is still loading. */
export function Notice({ title, tone, busy, children }: { title: string; tone?: "bad"; busy?: boolean; children?: ReactNode }) {
  return (
    <div className={`notice ${tone ?? ""}`} aria-busy={busy}>
      <strong>{title}</strong>
      {children !== undefined && <p>{children}</p>}
    </div>
  );
}

export function Loading({ label, lines = 3 }: { label: string; lines?: number }) {
  return (
    <div className="stack" style={{ padding: "14px" }} role="status" aria-label={label} data-testid="loading">
      {Array.from({ length: lines }, (_, line) => (
        <div key={line} className="skeleton" style={{ width: `${90 - line * 17}%` }} />
      ))}
    </div>
  );
}

/** Shows an error. A missing path or object is shown as unavailable, not as a failure. */
export function Failed({ error, what, retry }: { error: Error; what: string; retry?: (() => unknown) | undefined }) {
  if (error instanceof ApiError && error.isMissing) {
    return <Notice title={`${what}: not available`}>{error.message}</Notice>;
  }
  return (
    <div role="alert" className="stack" style={{ alignItems: "center", gap: 0, paddingBottom: retry === undefined ? 0 : 20 }}>
      <Notice tone="bad" title={`${what} cannot be shown`}>{error.message}</Notice>
      {retry !== undefined && <Button variant="default" onClick={() => retry()}>Try again</Button>}
    </div>
  );
}

interface Answer<T> {
  data: T | undefined;
  error: Error | null;
  refetch?: () => unknown;
}

/** Shows a query's data. After an error it keeps the stale data, since the header already reports a lost connection. */
export function Shown<T>({ of, what, children }: { of: Answer<T>; what: string; children: (data: T) => ReactNode }) {
  if (of.data !== undefined) return <>{children(of.data)}</>;
  if (of.error !== null) return <Failed error={of.error} what={what} retry={of.refetch} />;
  return <Loading label={`Loading: ${what}`} />;
}
