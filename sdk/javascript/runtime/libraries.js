// Evaluates code on first use: the npm packages of `build/libraries.mjs`, and the modules in the subfolders of this folder.
// Until then they are texts outside the engine's heap, which cost an instance no memory.

import engine from "millrace:engine";

const FOLDER = "millrace:sdk/runtime/";

/** @type {Map<string, any>} */
const libraries = new Map();
/** @type {Map<string, any>} */
const modules = new Map();

/** @type {(name: string) => unknown} */
let requireBuiltin;

/**
 * Sets the `require` of libraries, which use modules of Node.js that are made from other libraries.
 * @param {typeof requireBuiltin} find
 */
export function provideBuiltins(find) {
  requireBuiltin = find;
}

/** A library's patches can also use a lazy module. @param {string} name */
const requireForLibrary = (name) => (name.endsWith(".js") ? lazyModule(name) : requireBuiltin(name));

/**
 * Evaluates a package again, and returns its exports. Its memory is freed once the caller drops them.
 * @param {string} name @returns {any}
 */
export function evaluateLibrary(name) {
  const module = { exports: {} };
  engine.evaluateText(`millrace:sdk/libraries/${name}`)(module, module.exports, requireForLibrary);
  return module.exports;
}

/** Returns the exports of a package. @param {string} name @returns {any} */
export function library(name) {
  if (!libraries.has(name)) libraries.set(name, evaluateLibrary(name));
  return libraries.get(name);
}

/** Returns the named exports of a module such as `node/zlib.js`. @param {string} path @returns {any} */
export function lazyModule(path) {
  let exports = modules.get(path);
  if (!exports) {
    exports = engine.importNow(FOLDER + path);
    modules.set(path, exports);
  }
  return exports;
}

/** Returns whether a module is in a subfolder of the runtime. `engine.text` then has its source. @param {string} name */
export const isLazyModule = (name) => name.startsWith(FOLDER) && name.includes("/", FOLDER.length);

/** Returns the name of the module that a lazy module imports. @param {string} specifier @param {string} importer */
export function resolveForLazyModule(specifier, importer) {
  if (!specifier.startsWith(".")) return specifier;

  const parts = importer.split("/").slice(0, -1);
  for (const part of specifier.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== ".") parts.push(part);
  }
  return parts.join("/");
}
