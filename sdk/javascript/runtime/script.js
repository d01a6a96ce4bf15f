// Evaluates an application that `millrace build` has bundled into one script.

import { builtin } from "./builtins.js";
import { warnOfBrowserVariants } from "./loader/adapters.js";
import { whyMissing } from "./loader/missing.js";
import { concealAllGlobals } from "./node-globals.js";
import { guardOlderScript } from "./older-sdk.js";
import { watchRandomness } from "./random.js";

/** @typedef {import("./source-map.js").SourceMap} SourceMap */

/** What the bundler leaves of an import of a module of Node.js. @param {string} specifier */
function require(specifier) {
  const name = specifier.replace(/^node:|\/$/g, "");
  const found = builtin(name);
  if (found) return found;

  throw new Error(specifier.startsWith("node:") ? whyMissing(name) : `cannot require '${specifier}', because it was not bundled`);
}

/** Returns the name of the script. @param {Record<string, string>} files */
export function scriptAmong(files) {
  const scripts = Object.keys(files).filter((name) => name.endsWith(".js"));
  if (scripts.length !== 1) {
    throw new Error(`the component has ${scripts.length} scripts among its files, but needs exactly one`);
  }
  return scripts[0];
}

/**
 * Evaluates the script, and returns its exports.
 * @param {string} source @param {SourceMap} map
 * @param {boolean} isCheck Whether only a failure to import counts. A check lacks the variables that the application may need.
 */
export function evaluateScript(source, map, isCheck) {
  concealAllGlobals();
  warnOfBrowserVariants(source);

  // Packages in older scripts try `require` to find out where they run. In QuickJS, `split` searches much faster than `includes`.
  const importsBuiltins = source.split('("node:', 2).length === 2;
  if (importsBuiltins) Object.defineProperty(globalThis, "require", { value: require, writable: true, configurable: true });

  const script = `${guardOlderScript(source, map)}\n;application`;
  watchRandomness((error) => map.hasOwnFrame(error, script));
  try {
    // oxlint-disable-next-line no-eval -- the script is the application, and the sandbox is around it
    return (0, eval)(script);
  } catch (error) {
    const isOwn = !(error instanceof Error) || map.hasOwnFrame(error, script);
    if (isOwn && isCheck) return undefined;

    const name = !isOwn && map.packageOf(error, script);
    if (!name) throw error;
    throw `the package ${name} fails while the application loads. If it needs Node.js or a browser, use another: ${error}`;
  }
}
