// Loads source that no bundler has seen, both in Node.js and in the runtime. `millrace info` loads it as a cluster does.

import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

export const [MILLRACE] = (process.env.MILLRACE_HARNESS ?? "millrace").split(" ");

/** An application that only reports what `probe.mjs` exports. An error's message is the one way out that no limit shortens. */
export const REPORTING = {
  "app.mjs": `
    import result from "./probe.mjs";
    throw "<result>" + JSON.stringify(result) + "</result>";`,
};

/** Writes files into a folder. An object becomes JSON. */
export function writeFiles(folder, files) {
  for (const [name, content] of Object.entries(files)) {
    const isRaw = typeof content === "string" || content instanceof Uint8Array;
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), isRaw ? content : JSON.stringify(content));
  }
}

/** Returns a new folder with these files, which is removed after the test. */
export function folderWith(context, files) {
  const parent = mkdtempSync(join(tmpdir(), "millrace-source-"));
  context.after(() => rmSync(parent, { recursive: true }));

  const folder = join(parent, "app");
  writeFiles(folder, files);
  return folder;
}

/** Returns what `millrace info` prints about a ZIP file of a folder. */
export function infoOf(cwd, options = []) {
  execFileSync("python3", ["-m", "zipfile", "--create", "../app.zip", ...readdirSync(cwd)], { cwd });
  const { stdout, stderr } = spawnSync(MILLRACE, ["info", "../app.zip", ...options, "--", "--output", "out"], {
    cwd,
    encoding: "utf8",
  });
  return stdout + stderr;
}

function resultIn(output) {
  const [, json] = /^(?!.*JSON\.stringify).*?<result>(.*)<\/result>/m.exec(output) ?? [];
  if (json === undefined) throw new Error(`the application has no result: ${output}`);
  return JSON.parse(json);
}

/** These return the result of an application that has the files of `REPORTING`. */
export const resultInRuntime = (folder, options) => resultIn(infoOf(folder, options));
export const resultInNode = (cwd) => resultIn(spawnSync(process.execPath, ["app.mjs"], { cwd, encoding: "utf8" }).stderr);
