/** Decides what the files that a user has chosen mean for a version that already has code. */
import type { NewVersion } from "../../api/deployments";
import type { DeploymentVersion, VersionCode } from "../../api/types";

/** Returns the code of a version in which only these files change. */
export function replacing(base: DeploymentVersion, code: VersionCode, files: File[]): Pick<NewVersion, "code" | "files"> {
  // A stored SQL script includes the planner of its day. As a new upload, it gets the current one.
  const [only, another] = code.files;
  const isSqlScript = only !== undefined && another === undefined && only.path.endsWith(".sql") && base.jarId.endsWith(".sql");
  if (isSqlScript && files.length > 0) return { code: files };

  return { code: base.jarId, files };
}

/** Returns whether each chosen file is a new text for one of the version's files, such as the script of an interpreter. */
export function areReplacements(code: VersionCode, chosen: File[]): boolean {
  return code.editable && chosen.every(({ name }) => !name.endsWith(".zip") && code.files.some(({ path }) => path === name));
}

/** Returns the attached files that a new upload of the chosen files would lack. An archive may bring its own. */
export function lostFiles(code: VersionCode, chosen: File[]): string[] {
  if (chosen.some(({ name }) => /\.(zip|mrb)$/i.test(name))) return [];

  const hasProgram = chosen.some(({ name }) => name.endsWith(".wasm"));
  const isReplacedSource = (path: string) => !hasProgram && /^app\.\w+$|\.sql$/.test(path);
  return code.files.map(({ path }) => path).filter((path) => !isReplacedSource(path) && !chosen.some(({ name }) => name === path));
}
