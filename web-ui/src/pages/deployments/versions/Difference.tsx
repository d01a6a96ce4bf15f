/** What changes from one version to another: its settings and, for roles that may deploy, its files. */
import { type ReactElement, useMemo } from "react";
import { useMay } from "../../../api/session";
import type { CodeFile, DeploymentName, DeploymentVersion, VersionCode } from "../../../api/types";
import { joinArgs } from "../../../format/args";
import { diffLines } from "../../../format/diff";
import { formatBytes, plural } from "../../../format/numbers";
import { Shown } from "../../../ui/states";
import { useCode } from "../queries";
import { type Settings, writeOptions } from "../settings";

const FILES_MAX = 20;
const LINES_MAX = 1_000;

interface DifferenceProps {
  deployment: DeploymentName;
  from: DeploymentVersion;
  to: DeploymentVersion;
}

export function settingsText({ args, env, options, parallelism }: Settings): string {
  const lines = Object.entries(env).map(([name, value]) => `variable ${name}=${value}`);
  if (args.length > 0) lines.unshift(`arguments ${joinArgs(args)}`);
  for (const [name, value] of Object.entries(options)) lines.push(`option ${writeOptions({ [name]: value })}`);
  if (parallelism != null) lines.push(`parallelism ${parallelism}`);
  return lines.map((line) => `${line}\n`).join("");
}

export function Difference({ deployment, from, to }: DifferenceProps): ReactElement {
  const [before, after] = [settingsText(from), settingsText(to)];
  const hasSameCode = from.jarId === to.jarId;

  return (
    <div className="stack difference" data-testid="difference">
      {hasSameCode ? <p className="dim">The code is the same.</p> : <CodeDifference deployment={deployment} from={from} to={to} />}
      {before === after ? <p className="dim">The settings are the same.</p> : <TextDifference title="Settings" before={before} after={after} />}
    </div>
  );
}

function CodeDifference({ deployment, from, to }: DifferenceProps): ReactElement {
  const [before, after] = [useCode(deployment, from), useCode(deployment, to)];
  const mayRead = useMay("developer");
  const deleted = [from, to].find(({ jarDeleted }) => jarDeleted);

  if (!mayRead) return <p className="dim">The code differs. Seeing it requires the role developer.</p>;
  if (deleted !== undefined) return <p className="dim">The code cannot be compared, because the upload of version {deleted.version} was deleted.</p>;
  return (
    <Shown of={before} what={`The code of version ${from.version}`}>
      {(old) => <Shown of={after} what={`The code of version ${to.version}`}>{(fresh) => <Files before={old} after={fresh} />}</Shown>}
    </Shown>
  );
}

function Files({ before, after }: { before: VersionCode; after: VersionCode }): ReactElement {
  const byPath = ({ files }: VersionCode) => new Map(files.map((file) => [file.path, file]));
  const [old, fresh] = [byPath(before), byPath(after)];
  const changed = [...new Set([...fresh.keys(), ...old.keys()])].filter((path) => old.get(path)?.digest !== fresh.get(path)?.digest);

  const isRecompiled = before.compiledDigest !== after.compiledDigest;
  const omitted = Math.max(before.omittedFiles, after.omittedFiles);

  return (
    <>
      {changed.slice(0, FILES_MAX).map((path) => <FileDifference key={path} path={path} before={old.get(path)} after={fresh.get(path)} />)}
      {changed.length > FILES_MAX && <p className="dim">And {plural(changed.length - FILES_MAX, "more changed file")}.</p>}
      {omitted > 0 && <p className="dim">This comparison leaves out {plural(omitted, "file")}.</p>}
      {isRecompiled && <p className="dim">The compiled code or its runtime differs.</p>}
      {!isRecompiled && changed.length === 0 && <p className="dim">The uploads differ only in their names, manifests or generated files.</p>}
    </>
  );
}

function FileDifference({ path, before, after }: { path: string; before: CodeFile | undefined; after: CodeFile | undefined }): ReactElement {
  let title = path;
  if (before === undefined) title = `${path} (added)`;
  if (after === undefined) title = `${path} (removed)`;

  const isText = [before, after].every((file) => file === undefined || file.text != null);
  if (isText) return <TextDifference title={title} before={before?.text ?? ""} after={after?.text ?? ""} />;

  const sizes = [before, after].flatMap((file) => (file === undefined ? [] : formatBytes(file.bytes)));
  return <p className="wrap-anywhere"><code>{title}</code> <span className="dim">is too large to compare, or not text: {sizes.join(" → ")}</span></p>;
}

function TextDifference({ title, before, after }: { title: string; before: string; after: string }): ReactElement {
  const lines = useMemo(() => diffLines(before, after), [before, after]);

  return (
    <figure>
      <figcaption className="mono small wrap-anywhere">{title}</figcaption>
      <pre className="log diff" tabIndex={0}>
        {lines.slice(0, LINES_MAX).map(({ kind, text }, at) => {
          if (kind === "removed") return <del key={at}>- {text}</del>;
          if (kind === "added") return <ins key={at}>+ {text}</ins>;
          return <span key={at} className={kind === "gap" ? "dim" : undefined}>{"  "}{kind === "gap" ? "…" : text}</span>;
        })}
        {lines.length > LINES_MAX && <span className="dim">And {plural(lines.length - LINES_MAX, "more line")}.</span>}
      </pre>
    </figure>
  );
}
