// Finds what an `import` or a `require` refers to, by the rules of Node.js and of bundlers.
//
// The result is a target: the path of a file, "node:" and a name, `SDK` or `EMPTY`.
//
// Where a package has a variant for browsers, that one is chosen: it uses `fetch` instead of sockets.

import { BUILTIN_NAMES } from "../builtins.js";
import { folderOf, isFile, joined, pathOfUrl, readCodeText, stat } from "../files.js";
import { library } from "../libraries.js";
import { keepsNodeVariant } from "./adapters.js";
import { isNodeModule } from "./missing.js";

export const SDK = "millrace:sdk/index.js";

/** What a package's `browser` field has replaced with `false`. */
export const EMPTY = "millrace:empty";

/** A path may leave these out. */
const ENDINGS = [".js", ".mjs", ".json", ".cjs", ".ts", ".mts", ".cts", ".node"];

/** The conditions of `exports` and `imports`, besides "import" or "require". The last ones match whatever is left. */
const BROWSER_CONDITIONS = ["worker", "browser"];
const NODE_CONDITIONS = ["node"];
const LAST_CONDITIONS = ["node", "module-sync", "import", "require"];

/**
 * @typedef {"import" | "require"} Kind
 *
 * @typedef {object} Manifest The parts of a `package.json` that concern modules.
 * @property {string} folder
 * @property {string} [name]
 * @property {string} [type]
 * @property {string} [main]
 * @property {string} [module]
 * @property {string | Record<string, string | false>} [browser]
 * @property {unknown} [exports]
 * @property {unknown} [imports]
 * @property {Map<string, string | false>} [replacedFiles] The files in `browser`, by their paths. Set on first use.
 */

/** Has at most one entry for each folder of the upload. @type {Map<string, Manifest | undefined>} */
const manifests = new Map();

/** Returns the folder of the installed package that a file belongs to. @param {string} path */
export const packageFolderOf = (path) => /^(?:.*\/)?node_modules\/(?:@[^/]+\/)?[^/]+(?=\/)/.exec(path)?.[0];

/** @param {string} path */
export const isInPackage = (path) => path.startsWith("node_modules/") || path.includes("/node_modules/");

/** @param {string} path @returns {any} */
export function readJson(path) {
  const text = readCodeText(path);
  try {
    return text === undefined ? undefined : JSON.parse(text);
  } catch (error) {
    throw new SyntaxError(`${path} is not valid JSON: ${error}`, { cause: error });
  }
}

/** @param {string} folder It must exist. */
function manifestIn(folder) {
  if (!manifests.has(folder)) {
    const parsed = readJson(joined(folder, "package.json"));
    const { name, type, main, module, exports, imports } = parsed ?? {};
    const browser = keepsNodeVariant(name) ? undefined : parsed?.browser;
    manifests.set(folder, parsed ? { folder, name, type, main, module, browser, exports, imports } : undefined);
  }
  return manifests.get(folder);
}

/** Returns the nearest `package.json` above a file, within its package. @param {string} path */
export function manifestAbove(path) {
  for (let folder = folderOf(path); !/(?:^|\/)node_modules$/.test(folder); folder = folderOf(folder)) {
    const manifest = manifestIn(folder);
    if (manifest || folder === "") return manifest;
  }
  return undefined;
}

/** @param {string} path */
function findFile(path) {
  if (isFile(path)) return path;

  // TypeScript's imports name the files that its compiler would write.
  const typescript = path.replace(/\.([cm]?)js$/, ".$1ts");
  if (typescript !== path && isFile(typescript)) return typescript;

  return ENDINGS.map((ending) => path + ending).find(isFile);
}

/** @param {string} folder @param {Kind} kind */
function findInFolder(folder, kind) {
  if (!stat(folder)?.isFolder) return undefined;

  const { browser, main, module } = manifestIn(folder) ?? {};
  const entries = kind === "import" && replacesFilesOf(module, browser) ? [module, main] : [browser, main, module];
  for (const entry of [...entries, "."]) {
    if (typeof entry !== "string") continue;

    const path = joined(folder, entry);
    const found = (path === folder ? undefined : findFile(path)) ?? findFile(joined(path, "index"));
    if (found) return found;
  }
  return undefined;
}

/**
 * Returns whether a package's variant for browsers is made from its ES modules, which Node.js itself would not use.
 * @param {string | undefined} module @param {Manifest["browser"]} browser
 */
function replacesFilesOf(module, browser) {
  if (typeof module !== "string" || typeof browser !== "object") return false;

  const folder = folderOf(joined("", module));
  return Object.keys(browser ?? {}).some((key) => joined("", key).startsWith(`${folder}/`));
}

/** @param {string} folder @param {string} relative @param {Kind} kind */
function findPath(folder, relative, kind) {
  const path = joined(folder, relative);
  const namesFolder = /(?:^|\/)\.{0,2}$/.test(relative);
  return (namesFolder ? undefined : findFile(path)) ?? findInFolder(path, kind);
}

/**
 * Looks something up in the `exports` or `imports` of a package.
 * @param {Manifest} manifest @param {"exports" | "imports"} field @param {string} key @param {Kind} kind
 * @returns {string | undefined}
 */
function findMapped(manifest, field, key, kind) {
  const preferred = keepsNodeVariant(manifest.name) ? NODE_CONDITIONS : BROWSER_CONDITIONS;
  for (const conditions of [preferred, LAST_CONDITIONS]) {
    /** @type {string[]} */
    let mapped;
    try {
      mapped = library("resolve.exports")[field](manifest, key, { conditions: [...conditions, kind], unsafe: true }) ?? [];
    } catch {
      // The library throws if nothing matches.
      continue;
    }

    for (const specifier of mapped) {
      const found = find(specifier, joined(manifest.folder, "package.json"), kind);
      if (found) return found;
    }
  }
  return undefined;
}

/** Splits a specifier into a package's name and a path such as "./locale". @param {string} specifier */
function splitBare(specifier) {
  const parts = specifier.split("/");
  const name = parts.splice(0, specifier.startsWith("@") ? 2 : 1).join("/");
  return { name, subpath: [".", ...parts].join("/") };
}

/** @param {string} name @param {string} importer */
function installedFolder(name, importer) {
  for (let folder = folderOf(importer); ; folder = folderOf(folder)) {
    const candidate = joined(folder, `node_modules/${name}`);
    if (stat(candidate)) return candidate;
    if (folder === "") return undefined;
  }
}

/** @param {string} specifier @param {string} importer @param {Kind} kind */
function findPackage(specifier, importer, kind) {
  const { name, subpath } = splitBare(specifier);
  const own = manifestAbove(importer);
  if (own?.name === name && own.exports) return findMapped(own, "exports", subpath, kind);

  const folder = installedFolder(name, importer);
  if (folder === undefined) return undefined;

  const manifest = stat(folder)?.isFolder ? manifestIn(folder) : undefined;
  return manifest?.exports ? findMapped(manifest, "exports", subpath, kind) : findPath(folder, subpath, kind);
}

/** Returns the manifest of a file's package, if it replaces some modules in browsers. @param {string} path */
function replacingManifest(path) {
  const folder = packageFolderOf(path);
  const manifest = folder === undefined ? undefined : manifestIn(folder);
  if (!manifest?.browser || typeof manifest.browser !== "object") return undefined;

  const { browser } = manifest;
  manifest.replacedFiles ??= new Map(
    Object.keys(browser)
      .filter((key) => /[./]/.test(key))
      .map((key) => [findPath(manifest.folder, key, "require") ?? "", browser[key]]),
  );
  return { folder: manifest.folder, modules: browser, files: manifest.replacedFiles };
}

/** @param {string | false} replacement @param {string} folder @param {Kind} kind */
function findReplacement(replacement, folder, kind) {
  if (replacement === false) return EMPTY;
  return find(replacement, joined(folder, "package.json"), kind) ?? findPath(folder, replacement, kind);
}

/** Ignores the replacements in `browser`. @param {string} specifier @param {string} importer @param {Kind} kind */
function find(specifier, importer, kind) {
  if (/^(?:\.\.?(?:\/|$)|\/)/.test(specifier)) return findPath(folderOf(importer), specifier, kind);
  if (specifier.startsWith("file:")) return findPath("", pathOfUrl(specifier), kind);
  if (specifier.startsWith("node:")) return specifier;
  if (BUILTIN_NAMES.includes(specifier)) return `node:${specifier}`;

  // An installed copy of the SDK may be of any release, and would not match the runtime.
  if (specifier === "millrace") return SDK;
  if (specifier.startsWith("millrace/")) return undefined;

  if (specifier.startsWith("#")) {
    const manifest = manifestAbove(importer);
    return manifest && findMapped(manifest, "imports", specifier, kind);
  }

  // A package such as punycode stands in for a module of Node.js that the runtime lacks.
  return findPackage(specifier, importer, kind) ?? (isNodeModule(specifier) ? `node:${specifier}` : undefined);
}

/** @param {string} specifier @param {string} importer */
function adviceFor(specifier, importer) {
  if (/^(?:[./]|file:)/.test(specifier))
    return "the upload has no such file. Upload a ZIP file that contains all of your source files";
  if (specifier.startsWith("#")) return "`imports` in package.json leads to no file";
  if (specifier.startsWith("millrace/")) return 'a job can import the SDK only as "millrace"';

  const { name } = splitBare(specifier);
  if (installedFolder(name, importer)) return `the package ${name} has no such module, or does not export it`;
  return `the upload has no package ${name}. Upload a ZIP file made after \`npm install\`, or run \`millrace build\``;
}

/**
 * Returns the target of a specifier, or throws.
 * @param {string} specifier @param {string} importer @param {Kind} kind @returns {string}
 */
export function resolve(specifier, importer, kind) {
  // Unlike a browser, the runtime has modules such as `fs`, so those are not replaced.
  const isReplaceable = !specifier.startsWith(".") && !BUILTIN_NAMES.includes(specifier.replace(/^node:/, ""));
  const importing = isReplaceable ? replacingManifest(importer) : undefined;
  const found =
    importing && Object.hasOwn(importing.modules, specifier)
      ? findReplacement(importing.modules[specifier], importing.folder, kind)
      : find(specifier, importer, kind);

  if (found === undefined) {
    const error = new Error(`cannot ${kind} '${specifier}': ${adviceFor(specifier, importer)}`);
    throw Object.assign(error, { code: kind === "import" ? "ERR_MODULE_NOT_FOUND" : "MODULE_NOT_FOUND" });
  }

  const imported = replacingManifest(found);
  const replacement = imported?.files.get(found);
  if (!imported || replacement === undefined) return found;
  return findReplacement(replacement, imported.folder, kind) ?? found;
}
