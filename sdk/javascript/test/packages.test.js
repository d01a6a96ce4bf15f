// Installs popular packages, and compares a use of each with Node.js, both bundled and from a ZIP file.
// docs/write/packages-javascript.md has the results. Runs only with MILLRACE_ACCEPTANCE set.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";

import { run } from "../testing.js";
import { MILLRACE, REPORTING, folderWith, resultInNode, resultInRuntime, writeFiles } from "./source.js";

const SDK = fileURLToPath(new URL("..", import.meta.url));
const APP = new URL("packages.js", import.meta.url);
const INSTALLED = new URL("installed-packages.js", import.meta.url);

const packagesIn = (file) => Array.from(readFileSync(file, "utf8").matchAll(/import\("(.+?)"\)/g), ([, name]) => name);
const versionOf = (name, folder) => JSON.parse(readFileSync(join(folder, "node_modules", name, "package.json"), "utf8")).version;

test("popular packages work in a bundle as in Node.js", { skip: !process.env.MILLRACE_ACCEPTANCE }, async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "millrace-packages-"));
  context.after(() => rmSync(folder, { recursive: true }));
  execFileSync(MILLRACE, ["new", "--lang", "js", "app", "--into", folder]);
  process.chdir(join(folder, "app"));
  copyFileSync(APP, "app.js");
  const names = packagesIn(APP);
  execFileSync("npm", ["install", "--silent", "--no-audit", ...names]);

  const { functions } = await import(pathToFileURL("app.js").href);
  const options = { inputs: { in: { text: names } }, sinks: ["out"] };
  const [inNode, built] = [await run(functions, { ...options, built: false }), await run(functions, { ...options, built: true })];
  for (const [at, name] of names.entries()) {
    await context.test(`${name} ${versionOf(name, ".")}`, () => {
      assert.doesNotMatch(inNode.out[at], / throws /);
      assert.equal(built.out[at], inNode.out[at]);
    });
  }

  /** Returns whether the build of an application succeeds, and what it prints. */
  function build(source) {
    writeFileSync("app.js", source);
    const { status, stdout, stderr } = spawnSync(MILLRACE, ["build"], { encoding: "utf8" });
    return { succeeds: status === 0, output: stdout + stderr };
  }

  await context.test("the build refuses a package that fails while it loads", () => {
    writeFiles("node_modules/greedy", { "index.js": "export const title = document.title;" });
    const { succeeds, output } = build('export { title as functions } from "greedy";');
    assert.ok(!succeeds);
    assert.match(output, /the package greedy fails[^]*document is not defined/);
  });

  await context.test("a variant for browsers that gives other results gets a warning", () => {
    writeFiles("node_modules/pino", { "package.json": { browser: "browser.js" }, "browser.js": "exports.levels = {};" });
    const { succeeds, output } = build(`
      import "pino";
      import { application, files } from "millrace";
      export const functions = application((env) => env.read(files.lines("in")).write(files.writeLines("out")));`);
    assert.ok(succeeds, output);

    const { stdout, stderr } = spawnSync(MILLRACE, ["info", "target/bundles/app.mrb"], { encoding: "utf8" });
    assert.match(stdout + stderr, /pino for browsers, which ignores `redact`/);
  });

  await context.test("the build refuses a missing module of Node.js", () => {
    const { succeeds, output } = build('export { z } from "zod";\nexport { connect as functions } from "node:net";');
    assert.ok(!succeeds);
    assert.match(output, /node:net is not available/);
  });

  await context.test("the build accepts an application that needs its variables to load", () => {
    const { succeeds, output } = build('import { z } from "zod";\nexport const functions = z.url().parse(process.env.API);');
    assert.ok(succeeds, output);
  });
});

test("popular packages work from a ZIP file as in Node.js", { skip: !process.env.MILLRACE_ACCEPTANCE }, async (context) => {
  const folder = folderWith(context, {
    ...REPORTING,
    ".env": "GREETING=hello",
    "package.json": { type: "module" },
    "packages.js": readFileSync(APP),
    "installed-packages.js": readFileSync(INSTALLED),
    "probe.mjs": `
      import { USES as INSTALLED } from "./installed-packages.js";
      import { USES, outcome } from "./packages.js";

      const outcomes = {};
      for (const [name, use] of Object.entries({ ...USES, ...INSTALLED })) outcomes[name] = await outcome(use);
      export default outcomes;`,
  });
  const names = [APP, INSTALLED].flatMap(packagesIn);
  // Later releases need node:http.
  const wanted = names.map((name) => (name === "node-fetch" ? "node-fetch@2" : name));
  execFileSync("npm", ["install", "--silent", "--no-audit", "--ignore-scripts", "--install-links", SDK, ...wanted], {
    cwd: folder,
  });

  const [inNode, inRuntime] = [resultInNode(folder), resultInRuntime(folder)];
  for (const name of names) {
    await context.test(`${name} ${versionOf(name, folder)}`, () => {
      assert.doesNotMatch(inNode[name], /^throws /);
      assert.equal(inRuntime[name], inNode[name]);
    });
  }
});
