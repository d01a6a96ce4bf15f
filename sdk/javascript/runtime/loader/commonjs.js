// Evaluates CommonJS modules, and gives them their `require`.

import engine from "millrace:engine";

import * as sdk from "../../index.js";
import { builtin } from "../builtins.js";
import { folderOf, isFile, readText } from "../files.js";
import { standIn, whyMissing } from "./missing.js";
import { EMPTY, SDK, isInPackage, readJson, resolve } from "./resolver.js";
import { isCommonJs, takeCode } from "./sources.js";

/** Maximum number of specifiers whose targets one file remembers. */
const TARGETS_MAX = 256;

/** `require.cache`: the modules by their absolute paths. @type {Record<string, { exports: any }>} */
const cache = Object.create(null);

/** No file is the program that was started, so code behind `require.main === module` or `!module.parent` does not run. */
const MAIN = { id: ".", filename: "/millrace", exports: {}, children: [], paths: [] };

/** @param {string} path */
function requireEsModule(path) {
  const exports = engine.importNow(path);
  if (!exports) {
    throw new Error(
      `cannot require the ES module ${path}, which has a top-level \`await\` or imports this file: use \`import()\``,
    );
  }

  if (Object.hasOwn(exports, "module.exports")) return exports["module.exports"];

  // The mark tells code that was compiled from `import` where the default export is.
  return "default" in exports ? Object.defineProperty({ ...exports }, "__esModule", { value: true }) : exports;
}

/** Returns the exports of a file. @param {string} path */
export function requireFile(path) {
  const filename = `/${path}`;
  if (cache[filename]) return cache[filename].exports;

  const folder = `/${folderOf(path)}`;
  const require = createRequire(path);
  const module = {
    id: filename,
    filename,
    path: folder,
    exports: {},
    loaded: false,
    parent: MAIN,
    children: [],
    paths: [],
    require,
  };

  if (path.endsWith(".json")) {
    module.exports = readJson(path);
  } else if (isCommonJs(path, "require")) {
    // In a cycle, the other modules get the exports so far.
    cache[filename] = module;
    try {
      /** @type {Function} */ (takeCode(path)).call(module.exports, module.exports, require, module, filename, folder);
    } catch (error) {
      delete cache[filename];
      throw error;
    }
  } else {
    module.exports = requireEsModule(path);
  }

  module.loaded = true;
  cache[filename] = module;
  return module.exports;
}

/** Returns whether a file is prepared for the lack of a module. @param {string} path @param {string} specifier */
function requiresInTry(path, specifier) {
  const source = (isFile(path) && readText(path)) || "";
  return Array.from(source.matchAll(/\btry\s*\{[^}]*/g)).some(
    ([block]) => block.includes(`${specifier}"`) || block.includes(`${specifier}'`),
  );
}

/** @param {string} name Without "node:". @param {string} importer */
function requireBuiltin(name, importer) {
  const found = builtin(name);
  if (found) return found;
  if (isInPackage(importer) && !requiresInTry(importer, name)) return standIn(name, whyMissing(name));

  throw Object.assign(new Error(whyMissing(name)), { code: "MODULE_NOT_FOUND" });
}

/** Returns the `require` of a file. @param {string} importer */
export function createRequire(importer) {
  /** Functions call `require` for each record, and resolving asks the host. @type {Map<string, string> | undefined} */
  let targets;

  /** @param {string} specifier */
  function targetOf(specifier) {
    if (typeof specifier !== "string") throw new TypeError(`require() takes a string, but got ${typeof specifier}`);

    targets ??= new Map();
    const target = targets.get(specifier) ?? resolve(specifier, importer, "require");
    if (targets.size < TARGETS_MAX) targets.set(specifier, target);
    return target;
  }

  /** @param {string} specifier */
  function require(specifier) {
    const target = targetOf(specifier);
    if (target === SDK) return sdk;
    if (target === EMPTY) return {};
    return target.startsWith("node:") ? requireBuiltin(target.slice("node:".length), importer) : requireFile(target);
  }

  require.resolve = (/** @type {string} */ specifier) => {
    const target = targetOf(specifier);
    return /^(?:node|millrace):/.test(target) ? specifier : `/${target}`;
  };
  require.cache = cache;
  require.main = MAIN;
  return require;
}
