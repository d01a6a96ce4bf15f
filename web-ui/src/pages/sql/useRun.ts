/** The page's one run. A new run ends the one before it, and so does leaving the page. */
import { useCallback, useEffect, useRef, useState } from "react";
import type { SqlRequest } from "../../api/types";
import { type Run, runScript } from "./run";

/** Inserts and changes of the catalog that were sent cannot be called back. A job's page cancels it. */
export function isCancellable({ state, description }: Run): boolean {
  return state === "running" || (state === "planning" && description?.outcome !== "insert" && !description?.["changes-catalog"]);
}

export function useRun() {
  const [run, setRun] = useState<Run | null>(null);
  const current = useRef<AbortController | null>(null);

  const cancel = useCallback(() => {
    current.current?.abort();
    setRun((now) => (now !== null && isCancellable(now) ? { ...now, state: "cancelled" } : now));
  }, []);

  useEffect(() => {
    window.addEventListener("pagehide", cancel);
    return () => {
      window.removeEventListener("pagehide", cancel);
      cancel();
    };
  }, [cancel]);

  const start = (request: SqlRequest, plansOnly: boolean) => {
    current.current?.abort();
    current.current = new AbortController();
    const { signal } = current.current;
    const report = (change: Partial<Run>) => {
      if (!signal.aborted) setRun((now) => now && { ...now, ...change });
    };
    setRun({ state: "planning" });
    runScript(request, plansOnly, signal, report).catch((error: Error) => report({ state: "failed", failure: error.message, rows: [] }));
  };

  return { run, start, cancel };
}
