// The JavaScript runtime. `millrace build` compiles it to one component that all JavaScript applications share. An
// application is a script among the component's files. The script defines `application` and may have a source map. Its SDK
// may be of any released version.
//
// No module of the runtime uses `async`: see `runtime/promise.js`.

import "./runtime/globals.js";

import { useLocales } from "./runtime/locales.js";
import { finishTurn, wait } from "./runtime/loop.js";
import { forgetSeed } from "./runtime/random.js";
import { request } from "./runtime/services.js";
import { SourceMap } from "./runtime/source-map.js";
import { guardOlderScript } from "./runtime/unlowered.js";
import { loadVariables } from "./runtime/variables.js";

/**
 * @typedef {{ build(context: string, host: object): string, call(number: number, input: string, host: object): string }} Functions
 */

const HOST = { request, wait };

/** `millrace build` adds this file to find out whether the script loads. It has no arguments for the builder. */
const ONLY_LOAD = ".millrace/only-load";

/** @param {boolean} hasExactValues */
function emptyPlan(hasExactValues) {
  const source = { connector: "file", records: "text", options: { paths: ["in"], format: "lines" } };
  const sink = { of: 0, connector: "file", records: "text", options: { path: "out" } };
  return JSON.stringify({ steps: [{ does: { source } }, { does: { sink } }], hasExactValues });
}

/** @type {Functions | undefined} */
let functions;
let map = new SourceMap();

/** Describes an error, with positions in the application's source files. @param {unknown} error */
function told(error) {
  return map.translate(error instanceof Error ? `${error}\n${error.stack}` : String(error)).toWellFormed();
}

/** @param {string} script */
function evaluated(script) {
  try {
    // oxlint-disable-next-line no-eval -- the script is the application, and the sandbox is around it
    return (0, eval)(script);
  } catch (error) {
    const name = error instanceof Error && map.packageOf(error, script);
    if (!name) throw error;
    throw `the package ${name} fails while the application loads. If it needs Node.js or a browser, use another: ${error}`;
  }
}

/** @param {Record<string, string>} files @returns {Functions} */
function load(files = {}, hasExactValues = false) {
  const scripts = Object.keys(files).filter((name) => name.endsWith(".js"));
  if (scripts.length !== 1) {
    throw new Error(`the component has ${scripts.length} scripts among its files, but needs exactly one`);
  }
  const [script] = scripts;
  map = new SourceMap(files[`${script}.map`]);
  useLocales(files[".millrace/locales.json"], hasExactValues);
  const found = evaluated(`${guardOlderScript(files[script], map)}\n;application.functions`);
  if (!found) throw new Error("the application exports no `functions`: export const functions = application(…)");
  return found;
}

/** The interface `functions` of sdk/core/wit. */
const exported = {
  /** @param {string} context */
  build(context) {
    try {
      const { files, ...others } = JSON.parse(context);
      functions = load(files, others.hasExactValues);
      const plan = ONLY_LOAD in files ? emptyPlan(others.hasExactValues) : functions.build(JSON.stringify(others), HOST);
      finishTurn();
      return plan;
    } catch (error) {
      throw told(error);
    } finally {
      // The host's random numbers are constant while a builder runs.
      forgetSeed();
    }
  },
  /** @param {number} number @param {string} input */
  call(number, input) {
    try {
      loadVariables();
      const answer = /** @type {Functions} */ (functions).call(number, input, HOST);
      finishTurn();
      return answer;
    } catch (error) {
      throw told(error);
    }
  },
};
export { exported as functions };
