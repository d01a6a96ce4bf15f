/** One version of a named job: its code, its settings, and what changed from the one before. */
import { type ReactElement, useState } from "react";
import { useMay } from "../../../api/session";
import type { DeploymentName, DeploymentVersion } from "../../../api/types";
import { CodeEditor } from "../../../editor/CodeEditor";
import { formatDateTime } from "../../../format/times";
import { Link } from "../../../router";
import { ActionButton } from "../../../ui/ActionButton";
import { ErrorBanner } from "../../../ui/ErrorBanner";
import { Panel } from "../../../ui/parts";
import { Notice, Shown } from "../../../ui/states";
import { usePageTitle } from "../../../ui/usePageTitle";
import { EditorLink } from "../Actions";
import { FileChooser } from "../FileChooser";
import { Status, whyBusy } from "../parts";
import { type Deployed, textFilesOf, useCode, useDeployed } from "../queries";
import { Difference, settingsText } from "./Difference";
import { RollbackDialog, rollbackTargets } from "./RollbackDialog";
import "../deployments.css";

export default function VersionPage({ number, ...name }: DeploymentName & { number: string }): ReactElement {
  usePageTitle(`${name.name}, version ${number}`);
  return <Shown of={useDeployed(name)} what={`Deployment ${name.name}`}>{(deployed) => <Version {...deployed} number={number} />}</Shown>;
}

function Version({ deployment, versions, number }: Deployed & { number: string }): ReactElement {
  const [isRollingBack, setRollingBack] = useState(false);
  const version = versions.find((kept) => `${kept.version}` === number);
  const back = <Link to={["deployment", deployment.name]} query={{ owner: deployment.owner }}>{deployment.name}</Link>;
  const title = <h1 className="wrap-anywhere">{back} / version {number}</h1>;

  if (version === undefined) {
    return <><div className="pagehead">{title}</div><Notice title="There is no such version">Only the most recent versions are kept.</Notice></>;
  }

  const previous = versions.find((kept) => kept.version < version.version);
  const settings = settingsText(version);

  return (
    <div className="stack deployment version">
      <div className="pagehead">
        {title}
        {version.current ? <span className="badge tone-info">CURRENT</span> : <Status status={version.outcome} />}
        <span className="dim small wrap-anywhere">{originOf(version)}</span>
        <span className="spread" />
        {version.current && <EditorLink label="Edit the code" deployment={deployment} base={version} />}
        {rollbackTargets(versions).includes(version) && (
          <ActionButton label="Roll back to this version" least="developer" refusal={whyBusy(deployment)} onClick={() => setRollingBack(true)} />
        )}
      </div>
      {version.error != null && <ErrorBanner text={version.error} />}
      <div className="halves">
        <Code deployment={deployment} version={version} />
        <div className="stack">
          <Panel title={previous === undefined ? "Changes" : `Changes from version ${previous.version}`}>
            {previous === undefined ? <p className="dim">No earlier version is kept.</p> : <Difference deployment={deployment} from={previous} to={version} />}
          </Panel>
          <Panel title="Settings">{settings === "" ? <p className="dim">None.</p> : <pre className="traceback">{settings}</pre>}</Panel>
        </div>
      </div>
      {isRollingBack && <RollbackDialog deployment={deployment} versions={versions} version={version.version} onClose={() => setRollingBack(false)} />}
    </div>
  );
}

function originOf({ deployedAt, deployedBy, rollbackTo }: DeploymentVersion): string {
  const words = [rollbackTo == null ? "Deployed" : `Rollback to version ${rollbackTo},`];
  if (deployedAt != null) words.push(formatDateTime(deployedAt));
  if (deployedBy != null) words.push(`by ${deployedBy}`);
  return words.join(" ");
}

function Code({ deployment, version }: { deployment: DeploymentName; version: DeploymentVersion }): ReactElement {
  const code = useCode(deployment, version);
  const mayRead = useMay("developer");
  const [chosen, setChosen] = useState("");

  if (!mayRead) return <Panel title="Code"><Notice title="The code is hidden">Seeing it requires the role developer.</Notice></Panel>;
  if (version.jarDeleted) return <Panel title="Code"><Notice title="The upload was deleted" /></Panel>;

  const files = textFilesOf(code.data);
  const file = files.find(({ path }) => path === chosen) ?? files[0];
  const others = (code.data?.files.length ?? 0) - files.length;

  return (
    <Panel title="Code" flush aside={file !== undefined && <FileChooser paths={files.map(({ path }) => path)} path={file.path} onChange={setChosen} />}>
      <Shown of={code} what="The code">
        {() => (file === undefined
          ? <Notice title="This version has no source to show">Its upload has only compiled code, or files that are large or not text.</Notice>
          : <CodeEditor label="Code" fileName={file.path} text={file.text} />)}
      </Shown>
      {file !== undefined && others > 0 && <p className="partline dim small">Files that are large or not text are not shown: {others}.</p>}
    </Panel>
  );
}
