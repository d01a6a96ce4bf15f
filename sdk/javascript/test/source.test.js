// Source that no bundler has seen. `millrace info` loads it into the runtime, as a cluster does.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";

const [MILLRACE] = (process.env.MILLRACE_HARNESS ?? "millrace").split(" ");

/** Returns what `millrace info` prints about a ZIP file of these sources. */
function infoOf(context, files) {
  const cwd = mkdtempSync(join(tmpdir(), "millrace-source-"));
  context.after(() => rmSync(cwd, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(cwd, name)), { recursive: true });
    writeFileSync(join(cwd, name), text);
  }

  execFileSync("python3", ["-m", "zipfile", "--create", "app.zip", ...readdirSync(cwd)], { cwd });
  const { stdout, stderr } = spawnSync(MILLRACE, ["info", "app.zip", "--", "--output", "out"], { cwd, encoding: "utf8" });
  return stdout + stderr;
}

test("source can import the SDK and its own files, await, and use time zones", (context) => {
  const info = infoOf(context, {
    "app.js": `
      import { application, files } from "millrace";
      const { time } = await import("./lib/clock");
      export const functions = application((env, args) => {
        env.read(files.lines("in"), { name: "at " + time }).write(files.writeLines(args.output));
      });`,
    "lib/clock.js": `
      import options from "../options.json" with { type: "json" };
      export const time = new Date(0).toLocaleTimeString("de-DE", options);`,
    "options.json": '{ "timeZone": "Asia/Tokyo" }',
  });
  assert.match(info, /at 09:00:00/);
});

const MISTAKES = {
  "a syntax error": ["const total = ;", /SyntaxError/],
  "a missing package": ['import { z } from "zod";', /cannot import 'zod'.*`millrace build`/],
  "a missing export": ['import { window } from "millrace";', /'millrace' has no export named 'window'/],
  "a missing locale": ['new Intl.NumberFormat("pl-PL");', /'pl-PL'.*`millrace build`/],
};

for (const [name, [line, message]] of Object.entries(MISTAKES)) {
  test(`${name} in source is reported with its file and line`, (context) => {
    const info = infoOf(context, { "app.js": 'import "./lib/rules.js";', "lib/rules.js": `// ${line}\n${line}` });
    assert.match(info, message);
    assert.match(info, /lib\/rules\.js:2\b/);
    assert.doesNotMatch(info, /millrace:sdk/);
  });
}
