// Turns TypeScript into JavaScript without checking its types. Every line stays where it is, so errors need no source map.

import { evaluateLibrary } from "../libraries.js";

/** A namespace, from its first line to the brace with the same indentation. */
const NAMESPACE = /^([ \t]*)(?:export\s+)?(?:namespace|module)\s+[\w$.]+\s*\{(?:.*\}|[^]*?^\1\})/gm;
const VALUE = /\bexport\s+(?:abstract|async|class|const|enum|function|let|var)\b/;

/** These work only in the output of a compiler that writes CommonJS. */
const NEEDS_COMMONJS = /(?<![\w$.])(?:require\(|__dirname\b|__filename\b|export\s*=)/;

/** @type {any} */
let sucrase;

/** Lets the engine collect the compiler, which takes megabytes. */
export function forgetCompiler() {
  sucrase = undefined;
}

/** @param {string} message @param {string} path @param {number} line */
function syntaxError(message, path, line) {
  const error = new SyntaxError(message);
  error.stack = `    at ${path}:${line}`;
  return error;
}

/** Sucrase would remove such a namespace as if it had only types. @param {string} source @param {string} path */
function refuseNamespaces(source, path) {
  for (const found of source.matchAll(NAMESPACE)) {
    if (!VALUE.test(found[0])) continue;

    const line = source.slice(0, found.index).split("\n").length;
    throw syntaxError("a namespace that exports values is not supported: use a module, or run `millrace build`", path, line);
  }
}

/** @param {string} source @param {string} path */
export function withoutTypes(source, path) {
  refuseNamespaces(source, path);

  const mayBeCommonJs = !path.endsWith(".mts") && !source.includes("import.meta");
  const isCommonJs = path.endsWith(".cts") || (mayBeCommonJs && NEEDS_COMMONJS.test(source));
  const transforms = isCommonJs ? ["typescript", "imports"] : ["typescript"];

  sucrase ??= evaluateLibrary("sucrase");
  try {
    return sucrase.transform(source, { transforms, disableESTransforms: true, preserveDynamicImport: true }).code;
  } catch (error) {
    const { message, loc } = /** @type {Error & { loc?: { line: number } }} */ (error);
    throw loc ? syntaxError(message.replace(/ \(\d+:\d+\)$/, ""), path, loc.line) : error;
  }
}
