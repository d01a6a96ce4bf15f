/** Recent failures: of the tenant's jobs, or for the cluster's operator, of all tenants' jobs. */
import type { ReactElement } from "react";
import { usePath } from "../../api/queries";
import type { ClusterFailures, ListedJob } from "../../api/types";
import { FailureList } from "../../ui/FailureList";
import { Panel } from "../../ui/parts";
import { Loading, Notice, Shown } from "../../ui/states";
import { FAILURES_MAX, useFailures } from "./useFailures";

export function AllFailures(): ReactElement {
  const found = usePath<ClusterFailures>(`/cluster/failures?limit=${FAILURES_MAX}`);
  return (
    <Panel title="Recent failures" aside={<span className="dim small">all tenants</span>} flush testid="failures">
      <Shown of={found} what="Failures">{({ failures }) => <FailureList failures={failures} showsTenants />}</Shown>
    </Panel>
  );
}

export function OwnFailures({ jobs }: { jobs: readonly ListedJob[] }): ReactElement {
  const { failures, loading, unknown } = useFailures(jobs);

  let content = <FailureList failures={failures} />;
  if (failures.length === 0 && loading) content = <Loading label="Loading failures" />;
  else if (failures.length === 0 && unknown) content = <Notice title="Failures unavailable">The cluster did not return them.</Notice>;
  return <Panel title="Recent failures" flush testid="failures">{content}</Panel>;
}
