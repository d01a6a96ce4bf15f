/** Uploaded bundles, newest first. */
import { ActionIcon } from "@mantine/core";
import { useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { DEPLOYMENT_POLL_MS } from "../../api/deployments";
import { keys } from "../../api/keys";
import { deleteBundle } from "../../api/operations";
import { usePath } from "../../api/queries";
import type { BundleFile, DeploymentList } from "../../api/types";
import { plural } from "../../format/numbers";
import { formatDateTime } from "../../format/times";
import { ConfirmDialog } from "../../ui/ConfirmDialog";
import { Icon } from "../../ui/Icon";
import { runOperation } from "../../ui/operation";
import { usePaged } from "../../ui/paged";
import { useSearch } from "../../ui/search";

interface BundleListProps {
  bundles: readonly BundleFile[];
  chosen: string | null;
  onChoose: (id: string | null) => void;
}

export function BundleList({ bundles, chosen, onChoose }: BundleListProps) {
  const client = useQueryClient();
  const [found, search] = useSearch(bundles, "Bundles", ({ id }) => id);
  const [shown, more] = usePaged(found, "bundles");
  const [doomed, setDoomed] = useState<BundleFile | null>(null);

  // A paused deployment has no job, but resumes from its upload.
  const deployments = usePath<DeploymentList>("/deployments", { pollMs: DEPLOYMENT_POLL_MS }).data?.deployments ?? [];
  const namesThatNeed = (bundle: BundleFile | null) => deployments.filter(({ jarId }) => jarId === bundle?.id).map(({ name }) => name);

  const remove = async (bundle: BundleFile) => {
    await runOperation(
      { going: `Deleting ${bundle.name}`, done: `${bundle.name} is deleted`, failed: `${bundle.name} was not deleted` },
      () => deleteBundle(bundle.id),
    );
    if (chosen === bundle.id) onChoose(null);
    await client.invalidateQueries({ queryKey: keys.bundles });
  };
  return (
    <>
      {search}
      <ul className="bundles" aria-label="Bundles">
        {shown.map((bundle) => (
          <li key={bundle.id} data-testid={`bundle-${bundle.id}`} className={bundle.id === chosen ? "chosen" : ""}>
            <button type="button" className="bundle" aria-pressed={bundle.id === chosen} onClick={() => onChoose(bundle.id)}>
              <strong className="wrap-anywhere">{bundle.name}</strong>
              <span className="dim small">{[bundle.entry[0]?.description ?? bundle.entry[0]?.name, formatDateTime(bundle.uploaded)].filter(Boolean).join(" · ")}</span>
              <Users deployments={namesThatNeed(bundle)} jobs={bundle.jobs?.length ?? 0} />
            </button>
            <ActionIcon variant="subtle" color="gray" aria-label={`Delete ${bundle.name}, uploaded ${formatDateTime(bundle.uploaded)}`} onClick={() => setDoomed(bundle)}><Icon name="close" size={14} /></ActionIcon>
          </li>
        ))}
      </ul>
      {more}
      <ConfirmDialog opened={doomed !== null} onClose={() => setDoomed(null)} title="Delete the bundle?" confirm="Delete the bundle" danger
        onConfirm={() => doomed !== null && void remove(doomed)}>
        <p><strong>{doomed?.name}</strong> can then no longer be run. Its running jobs continue, and can still restart after a failure.</p>
        {namesThatNeed(doomed).length > 0 && <p>The cluster keeps its code for as long as a deployment needs it: {namesThatNeed(doomed).join(", ")}.</p>}
      </ConfirmDialog>
    </>
  );
}

function Users({ deployments, jobs }: { deployments: readonly string[]; jobs: number }) {
  if (deployments.length > 0) {
    return <span className="small wrap-anywhere">Needed by the {deployments.length === 1 ? "deployment" : "deployments"} {deployments.join(", ")}</span>;
  }
  return jobs === 0 ? null : <span className="small">Used by {plural(jobs, "job")}</span>;
}
