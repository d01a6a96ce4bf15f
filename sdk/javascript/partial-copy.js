// Copies a record that cannot be serialised, so that the next function cannot change the state that it came from.

import { frozenRecord } from "./exact.js";
import { thaw } from "./tags.js";

/** Returns whether an object has inner objects, and keeps all its data in visible fields. @param {object} value */
function isOpenContainer(value) {
  if (Object.prototype.toString.call(value) !== "[object Object]") return false;

  for (let type = value.constructor; type; type = Object.getPrototypeOf(type)) {
    const usesPrivateFields = typeof type === "function" && /\.#|__private/.test(Function.prototype.toString.call(type));
    if (usesPrivateFields) return false;
  }
  return Object.values(value).some((field) => typeof field === "object" && field !== null);
}

/**
 * Functions, iterators and objects with private fields stay shared.
 * @param {any} value @param {Map<object, unknown>} [copies] @returns {unknown}
 */
export function partialCopy(value, copies = new Map()) {
  if (typeof value !== "object" || value === null) return value;
  if (copies.has(value)) return copies.get(value);

  try {
    return thaw(frozenRecord(value));
  } catch {
    return copyParts(value, copies);
  }
}

/** @param {any} value @param {Map<object, unknown>} copies */
function copyParts(value, copies) {
  const prototype = Object.getPrototypeOf(value);
  if (prototype === Map.prototype || prototype === Set.prototype) {
    const copy = new prototype.constructor();
    copies.set(value, copy);
    for (const [key, item] of value.entries()) {
      if (copy instanceof Map) copy.set(key, partialCopy(item, copies));
      else copy.add(partialCopy(item, copies));
    }
    return copy;
  }

  const isArray = prototype === Array.prototype;
  const isPlain = isArray || prototype === Object.prototype || prototype === null;
  if (!isPlain && !isOpenContainer(value)) return value;

  const copy = isArray ? [] : Object.create(prototype);
  copies.set(value, copy);
  const properties = Object.getOwnPropertyDescriptors(value);
  for (const property of Object.values(properties)) {
    if ("value" in property) property.value = partialCopy(property.value, copies);
  }
  return Object.defineProperties(copy, properties);
}
