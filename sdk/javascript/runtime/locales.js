// The locales that Node.js has described (`build/locales.mjs`, which defines their form). They come in catalogs: the one that
// `millrace build` adds to a project, if there is one, and then the runtime's own.

import engine from "millrace:engine";

/** @type {string | undefined} */
let projectText;
/** @type {any} */
let projectCatalog;
/** Each of its locales is a text of its own. @type {any} */
let runtimeCatalog;
/** Whether the program may be older than `Intl`, and must keep running where that has no answer. */
export let isLenient = false;

/** @param {string | undefined} file It is parsed only if it is used. @param {boolean} hasExactValues */
export function useLocales(file, hasExactValues) {
  [projectText, projectCatalog, isLenient] = [file, undefined, !hasExactValues];
}

/** Other tags of the runtime's locales. @type {Record<string, string>} */
const ALIASES = { "zh-hans": "zh", "zh-hans-cn": "zh-cn", "zh-hant": "zh-tw", "zh-hant-tw": "zh-tw" };

/** @param {unknown} given A locale, a list of them, or nothing. @returns {string[]} */
const tagsOf = (given) => [given ?? []].flat().map(String);

/**
 * Returns the first catalog that has a locale, and is accepted.
 * @param {string} key A tag in lower case. @param {(catalog: any) => boolean} accepts
 */
function catalogOf(key, accepts = () => true) {
  const fits = (/** @type {any} */ catalog) => Object.hasOwn(catalog.names, key) && accepts(catalog);

  if (projectText !== undefined) {
    projectCatalog ??= JSON.parse(projectText);
    if (fits(projectCatalog)) return projectCatalog;
  }
  runtimeCatalog ??= JSON.parse(engine.text("locales"));
  return fits(runtimeCatalog) ? runtimeCatalog : undefined;
}

/** Returns the key of a locale in the catalogs. @param {string} tag */
function keyOf(tag) {
  const key = tag.toLowerCase();
  return Object.hasOwn(ALIASES, key) && !catalogOf(key) ? ALIASES[key] : key;
}

/** @param {any} catalog @param {string} key */
function partsOf(catalog, key) {
  const name = catalog.names[key];
  return (catalog.locales[name] ??= JSON.parse(engine.text(`locales/${name}`)));
}

/**
 * Returns the name of a locale, one part of its description, and its catalog.
 * @param {unknown} given @param {string} part @returns {[string, any, any]}
 */
export function localeOf(given, part) {
  const [tag = "en-US"] = tagsOf(given);
  const key = tag === "default" ? "en-us" : keyOf(tag);
  // The catalog of an earlier release lacks some parts.
  const catalog = catalogOf(key, (candidate) => part in partsOf(candidate, key));
  if (!catalog) {
    const advice = "add it to `locales` in millrace.toml, and run `millrace build`";
    throw new RangeError(`the component lacks the locale '${tag}': ${advice}`);
  }

  const parts = partsOf(catalog, key);
  if (typeof parts[part] === "string") parts[part] = JSON.parse(parts[part]);
  if (!parts[part]) throw new RangeError(`the ${part} of the locale '${tag}' are not supported: use another locale`);
  return [key.includes("-") ? catalog.names[key] : key, parts[part], catalog];
}

/** @param {unknown} given */
export const supportedLocalesOf = (given) => tagsOf(given).filter((tag) => catalogOf(keyOf(tag)));

/** Replaces the digits of ASCII, if a locale has its own. @param {string} text @param {string[] | undefined} digits */
export const withDigits = (text, digits) => (digits ? text.replace(/\d/g, (digit) => digits[Number(digit)]) : text);

/**
 * Refuses the options that Node.js would follow, unless they have the value that is built in.
 * @param {string} api @param {Record<string, unknown>} options @param {Record<string, unknown>} fixed
 */
export function refuseOptions(api, options, fixed) {
  for (const name in fixed) {
    if (options[name] === undefined || options[name] === fixed[name]) continue;
    throw new RangeError(
      `${api} does not support ${name}: ${JSON.stringify(options[name])} here: leave it out, or use a package`,
    );
  }
}

/** Lets a class of `Intl` be called without `new`, as the standard does. @template {Function} T @param {T} type */
export const callable = (type) => new Proxy(type, { apply: (_, __, given) => Reflect.construct(type, given) });
