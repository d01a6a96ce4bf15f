// Loads an application that was uploaded as source. It can import its own files, and the runtime's SDK as "millrace".

import engine from "millrace:engine";

// Puts the SDK into the snapshot.
import "../index.js";

const SDK = "millrace:sdk/index.js";
const ENTRY = "app.js";

/** As in a bundler, an import may leave these out. */
const ENDINGS = ["", ".js", ".mjs", ".json", "/index.js"];

/** Undefined if the application is a bundled script. @type {Record<string, string> | undefined} */
let files;
/** Noted only while the application loads. @type {{ importer: string, specifier: string, name: string }[] | undefined} */
let imports;

/**
 * Returns the stack frame of an import, which the engine does not record.
 * @param {string} importer @param {string} specifier @param {string} [binding] A name that it must mention.
 */
function frameOf(importer, specifier, binding) {
  const text = files?.[importer] ?? "";
  for (const found of text.matchAll(/\/\/.*|\/\*[^]*?\*\/|\b(?:import|export)\b([\w$\s{},*(]*)["'](.*?)["']/g)) {
    if (found[2] !== specifier) continue;

    const isDefault = binding === "default" && /^\s*[\w$]/.test(found[1]);
    if (binding && !isDefault && !found[1].split(/[^\w$]+/).includes(binding)) continue;
    return `    at ${importer}:${text.slice(0, found.index).split("\n").length}`;
  }
  return undefined;
}

/** @param {string} specifier @param {string} importer */
function pathOf(specifier, importer) {
  const parts = importer.split("/").slice(0, -1);
  for (const part of specifier.split("/")) {
    if (part === ".." && parts.length > 0 && parts.at(-1) !== "..") parts.pop();
    else if (part !== "." && part !== "") parts.push(part);
  }
  return parts.join("/");
}

/** @param {string} specifier @param {string} importer */
function find(specifier, importer) {
  if (specifier === "millrace") return SDK;
  if (!specifier.startsWith(".")) return undefined;

  const candidates = ENDINGS.map((ending) => pathOf(specifier + ending, importer));
  return candidates.find((name) => files && Object.hasOwn(files, name));
}

/** @param {string} specifier */
function adviceFor(specifier) {
  if (specifier.startsWith(".")) return "the upload has no such file. Upload a ZIP file that contains all of your source files, as UTF-8";
  if (specifier.startsWith("node:")) return "the modules of Node.js are not available in the sandbox";
  return 'uploaded source can import only "millrace" and its own files. To bundle npm packages, run `millrace build`';
}

/** @param {string} specifier @param {string} importer */
function resolve(specifier, importer) {
  if (!files) throw new Error(`cannot import '${specifier}', because it was not bundled: write the path as a string literal`);
  if (importer.startsWith("millrace:")) return ENTRY;

  const name = find(specifier, importer);
  if (name === undefined) {
    const error = new Error(`cannot import '${specifier}': ${adviceFor(specifier)}`);
    error.stack = frameOf(importer, specifier) ?? `    at ${importer}`;
    throw error;
  }

  imports?.push({ importer, specifier, name });
  return name;
}

/** @param {string} name */
function read(name) {
  const text = files?.[name]?.replace(/^\uFEFF/, "");
  if (text === undefined) throw new Error(`the upload has no ${name} that is UTF-8 text`);
  if (/\.(?:[cm]?ts|[jt]sx|cjs)$/.test(name)) throw new Error(`${name} is not an ES module: run \`millrace build\` to compile it`);
  if (!name.endsWith(".json")) return text;

  try {
    JSON.parse(text);
  } catch (error) {
    throw new Error(`${name} is not valid JSON: ${error}`, { cause: error });
  }
  return `export default JSON.parse(${JSON.stringify(text)});`;
}

engine.setModuleHooks(resolve, read);

/** Adds what the engine's errors about modules lack. @param {Error} error */
function explain(error) {
  if (/^(?:require|module|exports) is not defined$/.test(error.message)) {
    error.message += ": use `import` and `export`, or run `millrace build` to bundle CommonJS modules";
  }

  const [, binding, exporter] = /^Could not find export '(.*)' in module '(.*)'$/.exec(error.message) ?? [];
  for (const { importer, specifier, name } of imports ?? []) {
    const frame = name === exporter && frameOf(importer, specifier, binding);
    if (!frame) continue;

    error.message = `'${specifier}' has no export named '${binding}'`;
    error.stack = frame;
    return;
  }
}

/** Evaluates the application, and returns its exports. @param {Record<string, string>} sources */
export async function importApplication(sources) {
  files = sources;
  imports = [];
  try {
    return await import(ENTRY);
  } catch (error) {
    if (error instanceof Error) explain(error);
    throw error;
  } finally {
    imports = undefined;
  }
}

/** Keeps only the application's own stack frames in the text of an error. @param {string} text */
export function withOwnFrames(text) {
  const isHidden = (/** @type {string} */ line) => /^\s+at .*(?:millrace:sdk\/|\(native\)$|<input>)/.test(line);
  const lines = text.trimEnd().split("\n");
  return lines.filter((line) => !isHidden(line)).join("\n");
}
