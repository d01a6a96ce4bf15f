// Makes the runtime as a core module, which `millrace build` composes with the bridge: node runtime.mjs CACHE_FOLDER OUTPUT

import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

import { run } from "./downloads.mjs";
import { engineModule } from "./engine.mjs";
import { bundledLibraries } from "./libraries.mjs";
import { snapshot } from "./snapshot.mjs";

const SDK = new URL("..", import.meta.url);

/** Those that the runtime has besides the usual ones of `locales.mjs`, which every built project carries. */
const MORE_LOCALES = [
  "ar ar-AE ar-SA cs-CZ da-DK de-AT de-CH el-GR en-AU en-IN en-NZ en-SG es-AR es-MX fi-FI fr-CA he-IL hi-IN hu-HU id-ID",
  "ko-KR nb-NO nl-BE no-NO pl-PL pt-PT ro-RO ru-RU th-TH tr-TR uk-UA vi-VN zh-TW",
].flatMap((line) => line.split(" "));

/** Returns the modules in some folders of the SDK, by their names. @param {string[]} folders */
function readSources(folders) {
  /** @type {Record<string, string>} */
  const sources = {};
  for (const folder of folders) {
    const names = readdirSync(new URL(folder, SDK)).filter((name) => name.endsWith(".js"));
    for (const name of names.sort()) sources[`millrace:sdk/${folder}${name}`] = readFileSync(new URL(folder + name, SDK), "utf8");
  }
  return sources;
}

/** Returns the modules that can be evaluated on first use: those in the subfolders of `runtime/`. */
function readLazySources() {
  const folders = readdirSync(new URL("runtime/", SDK), { withFileTypes: true }).filter((entry) => entry.isDirectory());
  return readSources(folders.map(({ name }) => `runtime/${name}/`).sort());
}

/** @param {string} cache */
async function libraryTexts(cache) {
  const bundles = Object.entries(await bundledLibraries(cache));
  return Object.fromEntries(bundles.map(([name, code]) => [`millrace:sdk/libraries/${name}`, code]));
}

/** Returns the catalog of locales, and each locale as a text of its own. @param {string} cache */
async function localeTexts(cache) {
  const script = fileURLToPath(new URL("build/locales.mjs", SDK));
  const { locales, ...catalog } = JSON.parse(await run(process.execPath, [script, cache, ...MORE_LOCALES]));

  /** @type {Record<string, string>} */
  const texts = { locales: JSON.stringify({ ...catalog, locales: {} }) };
  for (const [name, parts] of Object.entries(locales)) texts[`locales/${name}`] = JSON.stringify(parts);
  return texts;
}

try {
  const [cache, output] = process.argv.slice(2);
  const [module, libraries, locales] = await Promise.all([engineModule(cache), libraryTexts(cache), localeTexts(cache)]);

  const lazySources = readLazySources();
  const sources = { ...readSources(["", "runtime/"]), ...lazySources };
  writeFileSync(output, snapshot(module, sources, { ...lazySources, ...libraries, ...locales }));
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}
