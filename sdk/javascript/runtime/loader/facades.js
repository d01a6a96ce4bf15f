// The ES modules through which `import` reaches CommonJS, JSON and the modules of Node.js.
//
// The engine needs a module's export names before it evaluates anything. So a facade exports just the names that its importer
// asks for, and evaluates its target when its turn comes. Only `export *` needs the target evaluated early.

import { builtin } from "../builtins.js";
import { requireFile } from "./commonjs.js";
import { standIn, whyMissing } from "./missing.js";
import { EMPTY, isInPackage } from "./resolver.js";
import { isTypeScript } from "./sources.js";

const PREFIX = "millrace:sdk/facade?";

/** What the engine reports as the name of `import *`, and of `export *`. */
const NAMESPACE = "*";
const ALL = "";

/**
 * @typedef {object} Facade It is stored in its module's name, so equal imports share a module.
 * @property {string} target
 * @property {string[]} names
 * @property {boolean} isLenient A package may import names that do not exist, as long as it does not use them.
 * @property {boolean} unwrapsDefault In TypeScript, a module that was compiled to CommonJS keeps its default export.
 */

/** @param {string} name */
export const isFacade = (name) => name.startsWith(PREFIX);

/** @param {string} name @returns {Facade} */
const facadeOf = (name) => JSON.parse(name.slice(PREFIX.length));

/** @param {Facade} facade */
const nameOf = (facade) => PREFIX + JSON.stringify(facade);

/** @param {string} target @param {string[]} names @param {string} importer */
export function facadeName(target, names, importer) {
  return nameOf({ target, names, isLenient: isInPackage(importer), unwrapsDefault: isTypeScript(importer) });
}

/** @param {string} target @returns {any} */
function exportsOf(target) {
  if (target === EMPTY) return {};
  if (!target.startsWith("node:")) return requireFile(target);

  const name = target.slice("node:".length);
  return builtin(name) ?? standIn(name, whyMissing(name));
}

/** @param {string} target */
const allNamesOf = (target) => ["default", ...(target.endsWith(".json") ? [] : Object.keys(Object(exportsOf(target))))];

/** Returns the code of a facade. @param {string} name */
export function facadeSource(name) {
  const { target, names } = facadeOf(name);
  const wanted = names.flatMap((one) => (one === ALL ? allNamesOf(target) : one));
  const exported = [...new Set(wanted)].filter((one) => one !== NAMESPACE);

  const variables = exported.map((_, at) => `$${at}`);
  const clauses = exported.map((one, at) => `$${at} as ${JSON.stringify(one)}`);
  return `const [${variables}] = import.meta.evaluate(${JSON.stringify(exported)}); export { ${clauses} };`;
}

/** @param {any} exports @param {string} wanted @param {Facade} facade */
function exportOf(exports, wanted, facade) {
  const { target, isLenient, unwrapsDefault } = facade;
  if (wanted === "default") return unwrapsDefault && exports?.__esModule && "default" in exports ? exports.default : exports;

  const value = exports?.[wanted];
  if (value !== undefined || wanted in Object(exports)) return value;

  // The engine's own words, which `explain` in ../modules.js improves.
  if (!isLenient) throw new SyntaxError(`Could not find export '${wanted}' in module '${nameOf(facade)}'`);
  return target.startsWith("node:") ? standIn(`${wanted} of ${target}`, "it is not available in the sandbox") : undefined;
}

/** @param {object} namespace @param {any} exports @param {Facade} facade */
function fillNamespace(namespace, exports, facade) {
  // A getter may load more code, or warn that it is deprecated, so it runs only if its export is used.
  for (const name of new Set(allNamesOf(facade.target).sort())) {
    Object.defineProperty(namespace, name, { enumerable: true, get: () => exportOf(exports, name, facade) });
  }

  // A stand-in cannot list its members.
  const isMissing = facade.target.startsWith("node:") && !builtin(facade.target.slice("node:".length));
  if (isMissing) Object.setPrototypeOf(namespace, exports);
}

/**
 * Gives a facade's code its way to the target. Returns its namespace object, which is empty until then.
 * @param {Record<string, unknown>} meta @param {string} name
 */
export function prepareFacade(meta, name) {
  const facade = facadeOf(name);
  const namespace = Object.create(null, { [Symbol.toStringTag]: { value: "Module" } });

  meta.evaluate = (/** @type {string[]} */ exported) => {
    const exports = exportsOf(facade.target);
    if (facade.names.includes(NAMESPACE)) fillNamespace(namespace, exports, facade);
    return exported.map((wanted) => exportOf(exports, wanted, facade));
  };
  return namespace;
}
