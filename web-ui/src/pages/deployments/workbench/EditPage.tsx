/** Edits the files of a named job's current version. Only changed files are sent, so an interpreter is not uploaded again. */
import { type ReactElement, useState } from "react";
import { deploymentPath } from "../../../api/deployments";
import { useDraft } from "../../../api/drafts";
import { useSession, whyNot } from "../../../api/session";
import type { DeploymentInfo, DeploymentName, DeploymentVersion, VersionCode } from "../../../api/types";
import { parseFailure } from "../../../format/failure";
import { Link } from "../../../router";
import { Copyable } from "../../../ui/Copyable";
import { Notice, Shown } from "../../../ui/states";
import { usePageTitle } from "../../../ui/usePageTitle";
import { replacing } from "../chosenFiles";
import { whyBusy } from "../parts";
import { baseOf, type Deployed, deployOnto, isFailing, isSameVersion, textFilesOf, useCode, useDeployed, type VersionId } from "../queries";
import { useSuggestion } from "../sample";
import { type Edits, uploadOf } from "./edits";
import { Workbench } from "./Workbench";

export default function EditPage(name: DeploymentName): ReactElement {
  usePageTitle(`Edit ${name.name}`);
  return <Shown of={useDeployed(name)} what={`Deployment ${name.name}`}>{(deployed) => <CurrentCode {...deployed} />}</Shown>;
}

function Heading({ deployment: { name, owner } }: { deployment: DeploymentName }): ReactElement {
  return <h1 className="wrap-anywhere"><Link to={["deployment", name]} query={{ owner }}>{name}</Link> / edit</h1>;
}

function Unavailable({ deployment, why }: { deployment: DeploymentName; why: string }): ReactElement {
  return <><div className="pagehead"><Heading deployment={deployment} /></div><Notice title="The code cannot be edited here">{why}</Notice></>;
}

function CurrentCode({ deployment, versions }: Deployed): ReactElement {
  const base = baseOf(versions);
  const code = useCode(deployment, base);
  const refusal = whyNot(useSession().data, "developer");

  // The editor stays while the code of a newer version loads, because it may be waiting for that very deployment.
  const [loaded, setLoaded] = useState<Omit<EditingProps, "deployment">>();
  if (base !== undefined && code.data !== undefined && (loaded?.base !== base || loaded.code !== code.data)) setLoaded({ base, code: code.data });

  if (refusal !== null) return <Unavailable deployment={deployment} why={refusal} />;
  if (base === undefined || base.jarDeleted) return <Unavailable deployment={deployment} why="Its upload was deleted. Deploy the files again." />;
  return <Shown of={{ ...code, data: loaded }} what="The code">{(found) => <Editing deployment={deployment} {...found} />}</Shown>;
}

interface EditingProps {
  deployment: DeploymentInfo;
  base: DeploymentVersion;
  code: VersionCode;
}

function Editing({ deployment, base, code }: EditingProps): ReactElement {
  const draft = useDraft<Edits & { startedFrom: VersionId }>(`edit${deploymentPath(deployment)}`);
  const suggestion = useSuggestion(deployment);
  const [first, ...others] = textFilesOf(code);
  if (!code.editable) return <Unavailable deployment={deployment} why="It was built elsewhere. Deploy a new build instead." />;
  if (first === undefined) return <Unavailable deployment={deployment} why="Its files are too large, or are not text. Deploy new files instead." />;

  const startedFrom = draft.value?.startedFrom ?? { version: base.version, jarId: base.jarId };
  const failure = isFailing(deployment) ? deployment.failure ?? null : null;
  const hasJob = deployment.jobId != null && !["paused", "stopped", "finished"].includes(deployment.status);

  // A draft may have a file that a newer version has dropped, and that the editor therefore does not show.
  const isInVersion = ({ path }: { path: string }) => code.files.some((file) => file.path === path);
  const dropped = draft.value?.files.filter((file) => !isInVersion(file)) ?? [];
  const codeOf = ({ files }: Edits) => ({ ...replacing(base, code, files.filter(isInVersion).map(uploadOf)), cleanup: deployment.cleanup });

  return (
    <Workbench heading={<><Heading deployment={deployment} /><span className="dim small">from version {base.version}</span></>}
      target={deployment} files={[first, ...others]} base={base} suggestion={suggestion} failure={failure}
      draft={{ ...draft, set: (edits) => draft.set(edits && { ...edits, startedFrom }) }}
      whyNoPreview={hasJob ? null : "No version is running to compare with."} whyNoDeploy={whyBusy(deployment)}
      codeOf={codeOf} send={(version) => deployOnto(deployment, base, version)}>
      {failure !== null && <p className="banner tone-bad wrap-anywhere" role="status"><strong>Version {base.version} is failing:</strong> {parseFailure(failure).cause}</p>}
      {deployment.status === "paused" && <p className="banner tone-info" role="status">The job is paused. Deploying resumes it.</p>}
      {!isSameVersion(startedFrom, base) && (
        <p className="banner tone-warn" role="status">
          Your draft began from an earlier version. Deploying it overwrites what version {base.version} has changed in the same files and fields.
        </p>
      )}
      {dropped.map(({ path, text }) => (
        <details key={path} className="banner tone-warn wrap-anywhere">
          <summary>Version {base.version} has no file {path}, so your edits to it will not be deployed.</summary>
          <Copyable what={`your draft of ${path}`} text={text} />
        </details>
      ))}
    </Workbench>
  );
}
