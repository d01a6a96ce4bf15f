/** Recent failures: of the tenant's jobs, or for the cluster's operator, of all tenants' jobs. */
import type { ReactElement } from "react";
import { usePath } from "../../api/queries";
import { useSession } from "../../api/session";
import { CHOSEN_TENANT } from "../../api/tenant";
import type { ClusterFailures, ListedJob } from "../../api/types";
import { FailureList } from "../../ui/FailureList";
import { Panel } from "../../ui/parts";
import { Loading, Notice, Shown } from "../../ui/states";
import { FAILURES_MAX, useFailures } from "./useFailures";

export function Failures({ jobs }: { jobs: readonly ListedJob[] }): ReactElement {
  const isAdmin = useSession().data?.role === "admin";
  const showsAll = isAdmin && (CHOSEN_TENANT === null || CHOSEN_TENANT === "default");
  return (
    <Panel title="Recent failures" aside={showsAll && <span className="dim small">all tenants</span>} flush testid="failures">
      {showsAll ? <AllFailures /> : <OwnFailures jobs={jobs} />}
    </Panel>
  );
}

function AllFailures(): ReactElement {
  const found = usePath<ClusterFailures>(`/cluster/failures?limit=${FAILURES_MAX}`);
  return <Shown of={found} what="Failures">{({ failures }) => <FailureList failures={failures} showsTenants />}</Shown>;
}

function OwnFailures({ jobs }: { jobs: readonly ListedJob[] }): ReactElement {
  const { failures, loading, unknown } = useFailures(jobs);
  if (failures.length === 0 && loading) return <Loading label="Loading failures" />;
  if (failures.length === 0 && unknown) return <Notice title="Failures unavailable">The cluster did not return them.</Notice>;
  return <FailureList failures={failures} />;
}
