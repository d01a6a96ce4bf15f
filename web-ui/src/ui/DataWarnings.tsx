/** Why the rows of a job or a table may be wrong or incomplete, and what to change. */
import type { ReactElement } from "react";
import { usePath } from "../api/queries";
import type { DataWarning, JobAccumulators } from "../api/types";

const textOf = ({ reason, remedy }: DataWarning) => `${reason}. ${remedy}`;

export function DataWarnings({ warnings }: { warnings: DataWarning[] }): ReactElement[] {
  return warnings.map((warning) => <p key={warning.counter} className="banner tone-warn wrap-anywhere" role="note">{textOf(warning)}.</p>);
}

/** `shown` has the texts that the page shows already. */
export function JobWarnings({ job, shown = [] }: { job: string; shown?: string[] }): ReactElement {
  const warnings = usePath<JobAccumulators>(`/jobs/${job}/accumulators`).data?.["data-warnings"] ?? [];
  return <DataWarnings warnings={warnings.filter((warning) => !shown.includes(textOf(warning)))} />;
}
