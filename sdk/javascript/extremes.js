// The folds of `minBy` and `maxBy`. Their state is a list of one record, since a record may be `null` or `undefined`.

import { check } from "./calls.js";
import { shown } from "./failures.js";
import { isPromise } from "./promises.js";

/** Returns the kind of values that one can be compared with. @param {unknown} value */
function kindOf(value) {
  if (typeof value === "string" || typeof value === "boolean") return typeof value;
  const isNumeric = typeof value === "number" || typeof value === "bigint" || value instanceof Date;
  return isNumeric && !Number.isNaN(Number(value)) ? "number" : undefined;
}

/** @param {import("./calls.js").User} select Returns the value of a record. @param {"minBy" | "maxBy"} name */
export function extreme(select, name) {
  check(select);
  /** @param {any[]} values */
  const isSecondBetter = ([first, second]) => {
    if (kindOf(first) && kindOf(first) === kindOf(second)) return name === "minBy" ? second < first : second > first;
    throw new TypeError(`${name}() cannot compare ${shown(second)} with ${shown(first)}: return numbers, dates or strings`);
  };
  /** @param {unknown[]} one @param {unknown[]} another */
  const merge = (one, another) => {
    const values = [select(one[0]), select(another[0])];
    const better = (/** @type {unknown[]} */ found) => (isSecondBetter(found) ? another : one);
    return values.some(isPromise) ? Promise.all(values).then(better) : better(values);
  };
  return {
    // The first record is compared with itself, so that a bad one fails at once, and not with the next.
    fold: (/** @type {unknown[] | undefined} */ state, /** @type {unknown} */ record) => merge(state ?? [record], [record]),
    merge,
    recordOf: (/** @type {unknown[]} */ state) => state[0],
  };
}
