/**
 * Reads `/openapi.json` from standard input and prints the types for `src/api/schema.ts`. `scripts/api-types` runs it.
 *
 * Descriptions are left out, so they can change without a change to `schema.ts`. Read them in `/openapi.json`.
 */
import { text } from "node:stream/consumers";
import openapiTS, { astToString } from "openapi-typescript";

/** Keywords that annotate a schema without changing its type. */
const REMARKS = ["description", "title", "format", "default", "minimum", "maximum", "examples"];

/**
 * @param {unknown} schema
 * @returns {unknown} the same type without remarks
 */
function bare(schema) {
  if (Array.isArray(schema)) return schema.map(bare);
  if (typeof schema !== "object" || schema === null) return schema;
  const parts = Object.entries(schema).filter(([name]) => !REMARKS.includes(name));
  return Object.fromEntries(parts.map(([name, part]) => [name, name === "properties" ? eachBare(part) : bare(part)]));
}

/**
 * @param {Record<string, unknown>} schemas by name; a name is kept even if it is in `REMARKS`
 */
function eachBare(schemas) {
  return Object.fromEntries(Object.entries(schemas).map(([name, schema]) => [name, bare(schema)]));
}

const { openapi, info, components } = JSON.parse(await text(process.stdin));
const document = { openapi, info, paths: {}, components: { schemas: eachBare(components.schemas) } };
const types = await openapiTS(document, {
  alphabetize: true,
  exportType: true,
  rootTypes: true,
  rootTypesKeepCasing: true,
  rootTypesNoSchemaPrefix: true,
});
process.stdout.write(`/** What the REST API takes and answers; \`scripts/api-types\` writes it from \`/openapi.json\`. */\n${astToString(types)}`);
