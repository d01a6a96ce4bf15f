/** Why a stored table is not being updated, with a way past bad records. */
import { useMutation } from "@tanstack/react-query";
import type { ReactElement } from "react";
import { usePath, useRefresh } from "../../api/queries";
import type { FailedRecords, TableInfo } from "../../api/types";
import { pathOf } from "../../api/urls";
import { ActionButton } from "../../ui/ActionButton";
import { FailureText } from "../../ui/FailureText";
import { quotedName } from "../sql/scripts";
import { runInCatalog } from "./catalog";

export function Trouble({ table, isMaterialized }: { table: TableInfo; isMaterialized: boolean }): ReactElement | null {
  const troubled = table.job.error ? table : table.change;
  if (!troubled?.job.error) return null;

  const { jobid, error } = troubled.job;
  const hasFailed = troubled.status === "failed";
  return (
    <div className={`banner tone-${hasFailed ? "bad" : "warn"}`} role="alert">
      <div className="stack">
        <FailureText text={error} />
        {hasFailed && isMaterialized && jobid && <SkipRecords key={jobid} name={table.name} job={jobid} />}
      </div>
    </div>
  );
}

/** Appears only if a record has failed the job, since skipping helps with no other failure. */
function SkipRecords({ name, job }: { name: string; job: string }): ReactElement | null {
  const oldest = usePath<FailedRecords>(`${pathOf("jobs", job, "failed-records")}?limit=1`).data?.records[0];
  const refresh = useRefresh();
  const skipping = useMutation({
    mutationFn: () => runInCatalog(`ALTER MATERIALIZED TABLE ${quotedName(name)} RESUME WITH ('execution.failed-records' = 'skip')`),
    onSuccess: () => void refresh(),
  });
  if (oldest === undefined || oldest.skipped) return null;

  const accepted = skipping.data && (skipping.data.warnings.join(". ") || "The job is being replaced.");
  return (
    <div className="row">
      <ActionButton label="Skip bad records" least="developer" opensDialog={false} busy={skipping.isPending} onClick={() => skipping.mutate()} />
      <span className="small">
        {skipping.error?.message ?? accepted ?? "The table continues without this record and any later ones that fail."}
      </span>
    </div>
  );
}
