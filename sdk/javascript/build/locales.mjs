// Prints the locales of `Intl` for the runtime, as this Node.js has them: node locales.mjs CACHE_FOLDER [LOCALE…]
//
// The parts of a locale are JSON in strings, so that an instance parses only those that it uses.

import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";

import { alphabetOf } from "./alphabets.mjs";
import { FIELDS, datesOf } from "./dates.mjs";
import { listsOf } from "./lists.mjs";
import { currenciesOf, numbersOf } from "./numbers.mjs";
import { ALIASES, groupZones } from "./zones.mjs";

const USUAL = ["en-US", "en-GB", "en-CA", "de-DE", "fr-FR", "es-ES", "it-IT", "pt-BR", "nl-NL", "sv-SE", "ja-JP", "zh-CN"];

const [cache, ...extra] = process.argv.slice(2);
const version = createHash("sha256").update(JSON.stringify(process.versions));
for (const name of ["locales", "alphabets", "dates", "lists", "numbers", "zones"])
  version.update(readFileSync(new URL(`${name}.mjs`, import.meta.url)));
const folder = join(cache, `locales-${version.digest("hex").slice(0, 16)}`);

/** @template T @param {string} name @param {() => T} describe @returns {T} */
function cached(name, describe) {
  const file = join(folder, `${name}.json`);
  if (!existsSync(file)) {
    mkdirSync(folder, { recursive: true });
    // Another build may read it at the same time.
    writeFileSync(`${file}.${process.pid}`, JSON.stringify(describe()));
    renameSync(`${file}.${process.pid}`, file);
  }
  return JSON.parse(readFileSync(file, "utf8"));
}

/** @param {string} tag */
function checked(tag) {
  try {
    const [name] = Intl.DateTimeFormat.supportedLocalesOf(tag);
    if (name && !name.includes("-u-")) return name;
  } catch {
    // It is not even a language tag.
  }
  console.error(`\`locales\` in millrace.toml has '${tag}', which is not a Node.js locale: write one such as "pl-PL"`);
  return process.exit(1);
}

const { zones, samples } = cached("zones", groupZones);
const partsOf = (/** @type {string} */ name) => ({
  dates: JSON.stringify(datesOf(name, samples)),
  numbers: JSON.stringify(numbersOf(name)),
  currencies: JSON.stringify(currenciesOf(name)),
  alphabets: JSON.stringify(alphabetOf(name)),
  lists: JSON.stringify(listsOf(name)),
});

/** The locales by their tags in lower case. A language alone stands for its main region. @type {Record<string, string>} */
const names = {};
for (const tag of [...USUAL, ...extra.map(checked)]) {
  const name = new Intl.DateTimeFormat(tag).resolvedOptions().locale;
  const { language } = new Intl.Locale(tag);
  if (tag === `${language}-${new Intl.Locale(language).maximize().region}`) names[language] ??= name;
  names[tag.toLowerCase()] = name;
}
const all = [...new Set(Object.values(names))];

// Some versions of V8 put a plain space before "AM" in `format`, but not in `formatToParts`.
const widensSpaces = !new Intl.DateTimeFormat("en-US", { timeStyle: "short" }).format(0).includes("\u202f");
const locales = Object.fromEntries(all.map((name) => [name, cached(name, () => partsOf(name))]));
console.log(JSON.stringify({ names, locales, fields: FIELDS, zones, aliases: ALIASES, widensSpaces }));
