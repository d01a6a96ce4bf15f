// Reads the code of a file, and decides whether it is an ES module or CommonJS.

import engine from "millrace:engine";

import { readCodeText } from "../files.js";
import { concealTestedGlobals, revealGlobals } from "../node-globals.js";
import { adapted } from "./adapters.js";
import { isInPackage, manifestAbove } from "./resolver.js";
import { withoutTypes } from "./typescript.js";

/** @typedef {string | Function} Code The text of an ES module, or the function that evaluates a CommonJS module. */

/** How a file is first used: by `require`, by an `import` that takes nothing from it, or by any other `import`. */
/** @typedef {"require" | "effects" | "import"} Use */

const USES_COMMONJS = /\b(?:require\(|module\.exports\b|exports[.[,])/;
const TESTS_FOR_COMMONJS = /\btypeof[\s(]+(?:module|exports|require)\b/;

/** Has at most one entry for each file. @type {Map<string, boolean>} */
const formats = new Map();

/** The code that was read to decide a format, until it is taken. @type {Map<string, Code>} */
const untaken = new Map();

/** @param {string} path */
export const isTypeScript = (path) => /\.[cm]?ts$/.test(path);

/** @param {string} path */
function readSource(path) {
  if (path.endsWith(".node")) {
    throw new Error(`${path} is a native addon, which cannot run in the sandbox: use a package that is written in JavaScript`);
  }
  if (/\.[jt]sx$/.test(path)) throw new Error(`${path} has JSX: run \`millrace build\` to compile it`);

  let source = readCodeText(path) ?? "";
  if (source.startsWith("#!")) source = `//${source.slice(2)}`;

  if (isInPackage(path)) {
    revealGlobals();
    source = adapted(path, source);
  } else {
    concealTestedGlobals(source);
  }
  return isTypeScript(path) ? withoutTypes(source, path) : source;
}

/** @param {string} path @param {string} source @param {Use} use */
function mayBeCommonJs(path, source, use) {
  if (/\.m[jt]s$/.test(path)) return false;

  // Earlier releases took each of the application's files for an ES module. A library that tests for CommonJS then set a global.
  if (use !== "require" && !isInPackage(path)) {
    if (!USES_COMMONJS.test(source)) return false;
    if (use === "effects" && TESTS_FOR_COMMONJS.test(source)) return false;
  }
  return isTypeScript(path) || manifestAbove(path)?.type !== "module";
}

/** @param {string} path @param {string} source @returns {Function} */
const compileCommonJs = (path, source) =>
  engine.evaluateScript(`(function (exports, require, module, __filename, __dirname) {${source}\n})`, path);

/** @param {string} path @param {Use} use @returns {Code} */
function readCode(path, use) {
  const source = readSource(path);
  if (/\.c[jt]s$/.test(path)) return compileCommonJs(path, source);
  if (!mayBeCommonJs(path, source, use)) return source;

  try {
    return compileCommonJs(path, source);
  } catch (error) {
    // As in Node.js, syntax that CommonJS lacks makes it an ES module. Any other mistake is reported when that is compiled.
    if (error instanceof SyntaxError) return source;
    throw error;
  }
}

/** @param {string} path @param {Use} use */
export function isCommonJs(path, use) {
  if (!formats.has(path)) {
    const code = readCode(path, use);
    formats.set(path, typeof code === "function");
    untaken.set(path, code);
  }
  return formats.get(path);
}

/** Returns the code of a file whose format has been decided. @param {string} path @returns {Code} */
export function takeCode(path) {
  const code = untaken.get(path);
  untaken.delete(path);
  if (code !== undefined) return code;

  const source = readSource(path);
  return formats.get(path) ? compileCommonJs(path, source) : source;
}
