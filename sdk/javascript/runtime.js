// The JavaScript runtime, which all JavaScript applications share. `native/component.c` calls its exports.
//
// An application is among the component's files, either as ES modules or as one bundled script. Such a script defines
// `application`, may have a source map, and contains its own SDK of any released version.

import engine from "millrace:engine";

import "./runtime/globals.js";

import { useLocales } from "./runtime/locales.js";
import { finishTurn, wait } from "./runtime/loop.js";
import { importApplication, withOwnFrames } from "./runtime/modules.js";
import { guardOlderScript } from "./runtime/older-sdk.js";
import { forgetSeed } from "./runtime/random.js";
import { SourceMap } from "./runtime/source-map.js";
import { loadVariables } from "./runtime/variables.js";

/**
 * @typedef {object} Functions
 * @property {(context: string, host: object) => string} build
 * @property {(number: number, input: string, host: object) => string} call
 * @property {(number: number, input: import("./application.js").Input, host: object) => string | ArrayBuffer} [callParsed]
 *   SDKs up to release 0.5 lack it.
 */

const HOST = { request: engine.request, wait };

const SETTINGS = ".millrace/settings.json";

/** The cluster adds this file to source that no bundler has seen. */
const IS_SOURCE = ".millrace/source";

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
/** Only a bundled script has one. @type {SourceMap | undefined} */
let map;

/** Describes an error, with positions in the application's source files. @param {unknown} error */
function told(error) {
  const text = error instanceof Error ? `${error}\n${error.stack}` : String(error);
  return (map ? map.translate(text) : withOwnFrames(text)).toWellFormed();
}

/** @param {string} script */
function evaluated(script) {
  try {
    // oxlint-disable-next-line no-eval -- the script is the application, and the sandbox is around it
    return (0, eval)(script);
  } catch (error) {
    const name = error instanceof Error && map?.packageOf(error, script);
    if (!name) throw error;
    throw `the package ${name} fails while the application loads. If it needs Node.js or a browser, use another: ${error}`;
  }
}

/** Evaluates a bundled script, and returns its exports. @param {Record<string, string>} files */
function loadScript(files) {
  const scripts = Object.keys(files).filter((name) => name.endsWith(".js"));
  if (scripts.length !== 1) {
    throw new Error(`the component has ${scripts.length} scripts among its files, but needs exactly one`);
  }
  const [script] = scripts;
  map = new SourceMap(files[`${script}.map`]);
  return evaluated(`${guardOlderScript(files[script], map)}\n;application`);
}

export function build() {
  try {
    const [{ files = {}, ...context }] = engine.readInput();
    useLocales(files[".millrace/locales.json"], context.hasExactValues);

    const exported = IS_SOURCE in files ? wait(importApplication(files)) : loadScript(files);
    functions = exported?.functions;
    if (typeof functions?.build !== "function") {
      throw new Error("the application exports no `functions`: export const functions = application(…)");
    }

    const host = { ...HOST, isTest: Boolean(JSON.parse(files[SETTINGS] ?? "{}").test) };
    const plan = ONLY_LOAD in files ? emptyPlan(context.hasExactValues) : functions.build(JSON.stringify(context), host);
    finishTurn();
    return plan;
  } catch (error) {
    throw told(error);
  } finally {
    // The host's random numbers are constant while a builder runs.
    forgetSeed();
  }
}

/** @param {Functions} application @param {number} number */
function answer(application, number) {
  if (!application.callParsed) return application.call(number, engine.inputText(), HOST);

  const input = engine.readInput();
  return application.callParsed(number, { parsed: input[0], hasTags: input[1], text: engine.inputText }, HOST);
}

/** @param {number} number */
export function call(number) {
  try {
    loadVariables();
    const reply = answer(/** @type {Functions} */ (functions), number);
    finishTurn();
    return reply;
  } catch (error) {
    throw told(error);
  }
}
