// Installs popular packages, and compares a use of each in the built component with Node.js. docs/write/packages-javascript.md
// has the results. Runs only with MILLRACE_ACCEPTANCE set.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

import { run } from "../testing.js";

const [MILLRACE] = (process.env.MILLRACE_HARNESS ?? "millrace").split(" ");
const APP = new URL("packages.js", import.meta.url);

test("popular packages work as in Node.js", { skip: !process.env.MILLRACE_ACCEPTANCE }, async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "millrace-packages-"));
  context.after(() => rmSync(folder, { recursive: true }));
  execFileSync(MILLRACE, ["new", "--lang", "js", "app", "--into", folder]);
  process.chdir(join(folder, "app"));
  copyFileSync(APP, "app.js");
  const names = Array.from(readFileSync(APP, "utf8").matchAll(/import\("(.+?)"\)/g), ([, name]) => name);
  execFileSync("npm", ["install", "--silent", "--no-audit", "csv-parse", ...names]);

  const { functions } = await import(pathToFileURL("app.js").href);
  const options = { inputs: { in: { text: names } }, sinks: ["out"] };
  const [inNode, built] = [await run(functions, { ...options, built: false }), await run(functions, { ...options, built: true })];
  for (const [at, name] of names.entries()) {
    const { version } = JSON.parse(readFileSync(`node_modules/${name}/package.json`, "utf8"));
    await context.test(`${name} ${version}`, () => {
      assert.doesNotMatch(inNode.out[at], / throws /);
      assert.equal(built.out[at], inNode.out[at]);
    });
  }

  await context.test("the build refuses a package that fails while it loads", () => {
    mkdirSync("node_modules/greedy");
    writeFileSync("node_modules/greedy/index.js", "export const empty = Buffer.alloc(0);");
    writeFileSync("app.js", 'export { empty as functions } from "greedy";');
    const { status, stdout, stderr } = spawnSync(MILLRACE, ["build"], { encoding: "utf8" });
    assert.notEqual(status, 0);
    assert.match(stdout + stderr, /the package greedy fails[^]*Buffer is not defined/);
  });

  await context.test("the build refuses a package that needs Node.js", () => {
    writeFileSync("app.js", 'export { parse } from "csv-parse";');
    const { status, stdout, stderr } = spawnSync(MILLRACE, ["build"], { encoding: "utf8" });
    assert.notEqual(status, 0);
    assert.match(stdout + stderr, /Could not resolve "(node:)?stream"[^]*csv-parse/);
  });
});
