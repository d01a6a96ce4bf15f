// Makes the runtime as a core module, which `millrace build` composes with the bridge: node runtime.mjs CACHE_FOLDER OUTPUT

import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

import { run } from "./downloads.mjs";
import { engineModule } from "./engine.mjs";
import { snapshot } from "./snapshot.mjs";

const SDK = new URL("..", import.meta.url);

/** Returns the modules that the runtime may import, by their names. */
function readSources() {
  /** @type {Record<string, string>} */
  const sources = {};
  for (const folder of ["", "runtime/"]) {
    const names = readdirSync(new URL(folder, SDK)).filter((name) => name.endsWith(".js"));
    for (const name of names.sort()) sources[`millrace:sdk/${folder}${name}`] = readFileSync(new URL(folder + name, SDK), "utf8");
  }
  return sources;
}

try {
  const [cache, output] = process.argv.slice(2);
  const describing = run(process.execPath, [fileURLToPath(new URL("build/locales.mjs", SDK)), cache]);
  const [module, locales] = await Promise.all([engineModule(cache), describing]);
  writeFileSync(output, snapshot(module, [locales, JSON.stringify(readSources())]));
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}
