// The locales that `millrace build` has had Node.js describe (`build/locales.mjs`, which defines their form). Uploaded
// source has none of its own, and uses those of the runtime.

import engine from "millrace:engine";

/** @type {string | undefined} */
let text;
/** @type {any} */
let all;
/** Whether the program may be older than `Intl`, and must keep running where that has no answer. */
export let isLenient = false;

/** @param {string | undefined} file It is parsed only if it is used. @param {boolean} hasExactValues */
export function useLocales(file, hasExactValues) {
  [text, all, isLenient] = [file, undefined, !hasExactValues];
}

/** Returns what all locales share. */
export function shared() {
  return (all ??= JSON.parse(text ?? engine.usualLocales()));
}

/** @param {unknown} given A locale, a list of them, or nothing. @returns {string[]} */
const tagsOf = (given) => [given ?? []].flat().map(String);

/** @param {string} tag @returns {string | undefined} */
const known = (tag) => (Object.hasOwn(shared().names, tag.toLowerCase()) ? shared().names[tag.toLowerCase()] : undefined);

/**
 * Returns the name of a locale, and one part of its description.
 * @param {unknown} given @param {string} part @returns {[string, any]}
 */
export function localeOf(given, part) {
  const [tag = "en-US"] = tagsOf(given);
  const name = known(tag === "default" ? "en-US" : tag);
  if (!name) {
    const advice = "add it to `locales` in millrace.toml, and run `millrace build`";
    throw new RangeError(`the component lacks the locale '${tag}': ${advice}`);
  }
  const parts = shared().locales[name];
  if (typeof parts[part] === "string") parts[part] = JSON.parse(parts[part]);
  if (!parts[part]) throw new RangeError(`the ${part} of the locale '${tag}' are not supported: use another locale`);
  return [tag.includes("-") || tag === "default" ? name : tag.toLowerCase(), parts[part]];
}

/** @param {unknown} given */
export const supportedLocalesOf = (given) => tagsOf(given).filter(known);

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
