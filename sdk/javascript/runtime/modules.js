// Loads an application that was uploaded as source, through the engine's hooks for ES modules. `loader/` has the parts.
//
// A module's name is the path of its file, or starts with "millrace:" if it is the runtime's.

import engine from "millrace:engine";

import { framesOf } from "../failures.js";
import { BUILTIN_NAMES } from "./builtins.js";
import { folderOf, isFile, readText, urlOf } from "./files.js";
import { isLazyModule, resolveForLazyModule } from "./libraries.js";
import { requireFile } from "./loader/commonjs.js";
import { facadeName, facadeSource, isFacade, prepareFacade } from "./loader/facades.js";
import { isAvailable, whyMissing } from "./loader/missing.js";
import { EMPTY, SDK, isInPackage, resolve } from "./loader/resolver.js";
import { isCommonJs, isTypeScript, takeCode } from "./loader/sources.js";
import { forgetCompiler } from "./loader/typescript.js";
import { revealGlobals, warnOfConcealedGlobals } from "./node-globals.js";
import { watchRandomness } from "./random.js";

/** The first of these that exists is the application. */
const ENTRIES = ["app.js", "app.mjs", "app.cjs", "app.ts", "index.js", "index.mjs", "index.cjs"];

/** Earlier releases ran only an `app.js` that exports `functions`, by itself or from another file. */
const MAY_EXPORT_FUNCTIONS = /\bfunctions\b|\bexport\s*\*/;

/** A comment, or an import with what stands before its specifier in the first group. */
const IMPORT = /\/\/.*|\/\*[^]*?\*\/|\b(?:import|export)\b([\w$\s{},*(]*)["'](.*?)["']/g;

const RUNTIME_FRAME = /^\s+at .*(?:millrace:sdk\/|\(native\)$|<input>)/;

/** False if the application is a bundled script. */
let isSource = false;

/**
 * Those of the application's own files. Noted only while it loads.
 * @type {{ importer: string, specifier: string, name: string }[] | undefined}
 */
let imports;

/**
 * Returns the stack frame of an import, which the engine does not record.
 * @param {string} importer @param {string} specifier @param {string} [binding] A name that it must mention.
 */
function frameOf(importer, specifier, binding) {
  const text = readText(importer) ?? "";
  for (const found of text.matchAll(IMPORT)) {
    if (found[2] !== specifier) continue;

    const isDefault = binding === "default" && /^\s*[\w$]/.test(found[1]);
    if (binding && !isDefault && !found[1].split(/[^\w$]+/).includes(binding)) continue;
    return `    at ${importer}:${text.slice(0, found.index).split("\n").length}`;
  }
  return undefined;
}

/** @param {string} specifier @param {string} importer @param {string[] | undefined} staticNames */
function targetOf(specifier, importer, staticNames) {
  if (!isSource && !specifier.startsWith("node:")) {
    throw new Error(`cannot import '${specifier}', because it was not bundled: write the path as a string literal`);
  }

  const target = resolve(specifier, importer, "import");
  if (!target.startsWith("node:")) return target;

  // Earlier releases had no modules of Node.js.
  if (staticNames) revealGlobals();

  // A package gets a stand-in. But with `import()` it is either about to use the module, or prepared for its lack.
  const name = target.slice("node:".length);
  if (BUILTIN_NAMES.includes(name) || (staticNames && isInPackage(importer))) return target;
  if (staticNames?.length && staticNames.every((member) => isAvailable(name, member))) return target;
  throw new Error(`cannot import '${specifier}': ${whyMissing(name)}`);
}

/** @param {string} target @param {string[]} names */
function needsFacade(target, names) {
  if (target === SDK) return false;
  if (target === EMPTY || target.startsWith("node:") || target.endsWith(".json")) return true;
  return isCommonJs(target, names.length === 0 ? "effects" : "import");
}

/** @param {string} specifier @param {string} importer @param {string[] | undefined} staticNames */
function resolveModule(specifier, importer, staticNames) {
  if (isLazyModule(importer)) return resolveForLazyModule(specifier, importer);
  // The loader itself asks by name.
  if (importer.startsWith("millrace:")) return specifier;

  try {
    const names = staticNames ?? ["*"];
    const target = targetOf(specifier, importer, staticNames);
    const name = needsFacade(target, names) ? facadeName(target, names, importer) : target;
    if (!isInPackage(importer)) imports?.push({ importer, specifier, name });
    return name;
  } catch (error) {
    // A syntax error has its own position.
    if (error instanceof Error && !(error instanceof SyntaxError))
      error.stack = frameOf(importer, specifier) ?? `    at ${importer}`;
    throw error;
  }
}

/** @param {string} name */
function readModule(name) {
  if (isLazyModule(name)) return engine.text(name);
  return isFacade(name) ? facadeSource(name) : /** @type {string} */ (takeCode(name));
}

/** @param {Record<string, unknown>} meta @param {string} name */
function prepareModule(meta, name) {
  if (isFacade(name)) return prepareFacade(meta, name);

  meta.url = urlOf(name);
  meta.filename = `/${name}`;
  meta.dirname = `/${folderOf(name)}`;
  meta.resolve = (/** @type {string} */ specifier) => {
    if (specifier.startsWith(".")) return new URL(specifier, urlOf(name)).href;

    const target = resolve(specifier, name, "import");
    return /^(?:node|millrace):/.test(target) ? target : urlOf(target);
  };
  return undefined;
}

engine.setModuleHooks(resolveModule, readModule, prepareModule);

/** Adds what the engine's errors about modules lack. @param {Error} error */
function explain(error) {
  if (/^(?:require|module|exports) is not defined$/.test(error.message)) {
    error.message +=
      " in an ES module: use `import` and `export`, or `createRequire` of node:module, or end the file's name in .cjs";
  }
  if (/^__(?:dir|file)name is not defined$/.test(error.message)) {
    error.message += " in an ES module: use `import.meta.dirname` or `import.meta.filename`";
  }

  const [, binding, exporter] = /^Could not find export '(.*?)' in module '(.*)'$/.exec(error.message) ?? [];
  for (const { importer, specifier, name } of imports ?? []) {
    const frame = name === exporter && frameOf(importer, specifier, binding);
    if (!frame) continue;

    const advice = isTypeScript(importer) ? ". If it is a type, write `import type` or `export type`" : "";
    error.message = `'${specifier}' has no export named '${binding}'${advice}`;
    error.stack = frame;
    return;
  }
}

/** Returns the exports of an entry file that is CommonJS, as an ES module would have them. @param {string} entry */
function requireEntry(entry) {
  const exports = requireFile(entry);
  return typeof exports === "function" ? { ...exports, default: exports } : exports;
}

/** Returns whether an error has passed through the application's own code, other than its imports. @param {Error} error */
function hasOwnFrame(error) {
  for (const frame of framesOf(error)) {
    if (frame.includes("millrace:sdk/runtime/loader/commonjs.js")) return false;
    if (!RUNTIME_FRAME.test(frame) && !frame.includes("node_modules/")) return true;
  }
  return false;
}

/** Evaluates the application, and returns its exports. */
export async function importApplication() {
  const entry = ENTRIES.find(isFile);
  if (!entry) throw new Error(`the upload has none of ${ENTRIES.join(", ")}`);

  isSource = true;
  imports = [];
  watchRandomness(hasOwnFrame);
  try {
    const isScript = isCommonJs(entry, "import");
    if (isScript || entry !== "app.js" || !MAY_EXPORT_FUNCTIONS.test(readText(entry) ?? "")) revealGlobals();

    const exports = isScript ? requireEntry(entry) : await import(entry);
    warnOfConcealedGlobals();
    return exports;
  } catch (error) {
    if (error instanceof Error) explain(error);
    throw error;
  } finally {
    imports = undefined;
    forgetCompiler();
  }
}

/** Keeps only the stack frames of the application and its packages in the text of an error. @param {string} text */
export function withOwnFrames(text) {
  const lines = text.trimEnd().split("\n");
  return lines.filter((line) => !RUNTIME_FRAME.test(line)).join("\n");
}
