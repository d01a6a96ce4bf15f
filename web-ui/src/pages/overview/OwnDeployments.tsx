/** The tenant's deployments on the first page: those with a problem first. */
import type { ReactElement } from "react";
import type { DeploymentInfo } from "../../api/types";
import { plural } from "../../format/numbers";
import { Link } from "../../router";
import { Panel } from "../../ui/parts";
import { DeploymentRows, problemOf } from "./DeploymentRows";

const SHOWN_MAX = 8;

export function OwnDeployments({ deployments }: { deployments: readonly DeploymentInfo[] }): ReactElement {
  const troubled = deployments.filter((deployment) => problemOf(deployment) !== "");
  const others = deployments.filter((deployment) => problemOf(deployment) === "");
  const rows = [...troubled, ...others].slice(0, SHOWN_MAX).map((deployment) => ({ deployment }));

  return (
    <Panel title="Your deployments" flush testid="own-deployments" aside={<Link to={["deployments"]} className="small">{plural(deployments.length, "deployment")}</Link>}>
      <DeploymentRows label="Your deployments" rows={rows} />
    </Panel>
  );
}
