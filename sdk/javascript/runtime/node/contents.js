// What deep equality compares besides an object's own enumerable properties. The package `assert` sees only those.

import { secretOf } from "../web/crypto-key.js";

/** By the tags of the classes, so that none has to be loaded. @type {Record<string, (value: any) => unknown>} */
const CONTENTS = {
  Blob: (blob) => [blob.size, blob.type],
  CryptoKey: (key) => [key.algorithm, key.extractable, key.usages, secretOf(key)],
  File: (file) => [file.size, file.type, file.name, file.lastModified],
  FormData: Array.from,
  Headers: Array.from,
  KeyObject: (key) => key.export(),
  Request: (request) => [request.method, request.url, request.headers],
  Response: (response) => response.headers,
  URL: String,
  URLSearchParams: String,
};

/** @param {any} value An object. */
export const contentsOf = (value) => CONTENTS[value[Symbol.toStringTag]]?.(value);
