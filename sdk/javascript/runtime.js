// The JavaScript runtime, which all JavaScript applications share. `native/component.c` calls its exports.
//
// An application is among the component's files, either as uploaded source or as one bundled script. Such a script defines
// `application`, may have a source map, and contains its own SDK of any released version.

import engine from "millrace:engine";

import "./runtime/globals.js";
import "./runtime/lazy-globals.js";
import "./runtime/stacks.js";

import { framesOf } from "./failures.js";
import { applicationOf } from "./function-file.js";
import { readText } from "./runtime/files.js";
import { useLocales } from "./runtime/locales.js";
import { finishTurn, wait } from "./runtime/loop.js";
import { importApplication, withOwnFrames } from "./runtime/modules.js";
import { shareVariables } from "./runtime/node-globals.js";
import { forgetSeed, watchRandomness } from "./runtime/random.js";
import { evaluateScript, scriptAmong } from "./runtime/script.js";
import { SourceMap } from "./runtime/source-map.js";
import { updateVariables } from "./runtime/variables.js";

/**
 * @typedef {object} Functions
 * @property {(context: string, host: object) => string} build
 * @property {(number: number, input: import("./application.js").Input, host: object) => string | ArrayBuffer} callParsed
 */

const HOST = { request: engine.request, wait };

const SETTINGS = ".millrace/settings.json";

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
/** Whether the variables are those for functions, which may differ from those for loading. */
let hasFinalVariables = false;

/** Describes an error, with positions in the application's source files. @param {unknown} error */
function told(error) {
  const text = error instanceof Error ? [`${error}`, ...framesOf(error)].join("\n") : String(error);
  return (map ? map.translate(text) : withOwnFrames(text)).toWellFormed();
}

/** Evaluates a bundled script, and returns its exports. @param {Record<string, string>} files */
function loadScript(files) {
  const script = scriptAmong(files);
  map = new SourceMap(files[`${script}.map`]);
  return evaluateScript(files[script], map, ONLY_LOAD in files);
}

export function build() {
  try {
    // The bridge passes no files for uploaded source, which is read on demand.
    const [{ files, ...context }] = engine.readInput();
    useLocales(files?.[".millrace/locales.json"], context.hasExactValues);
    updateVariables();

    const exported = files ? loadScript(files) : wait(importApplication());
    if (files?.[ONLY_LOAD]) return emptyPlan(context.hasExactValues);

    functions = /** @type {Functions} */ (applicationOf(exported));
    if (!functions.callParsed) throw new Error("the project's SDK is too old for this runtime: run `millrace update-sdk`, and rebuild");
    const host = { ...HOST, isTest: Boolean(JSON.parse(readText(SETTINGS) ?? "{}").test) };
    const plan = functions.build(JSON.stringify(context), host);
    finishTurn();
    return plan;
  } catch (error) {
    throw told(error);
  } finally {
    // The host's random numbers are constant while a builder runs.
    forgetSeed();
    watchRandomness(undefined);
  }
}

/** @param {Functions} application @param {number} number */
function answer(application, number) {
  const input = engine.readInput();
  return application.callParsed(number, { parsed: input[0], hasTags: input[1], text: engine.inputText }, HOST);
}

/** @param {number} number */
export function call(number) {
  try {
    if (!hasFinalVariables) {
      updateVariables();
      shareVariables();
      hasFinalVariables = true;
    }

    const reply = answer(/** @type {Functions} */ (functions), number);
    finishTurn();
    return reply;
  } catch (error) {
    throw told(error);
  }
}
