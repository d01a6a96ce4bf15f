// `node:path`, for POSIX. The package path-browserify is a copy of an older version of it.

import { library } from "../libraries.js";
import { lacking } from "./errors.js";

export const path = library("path-browserify");

const { format } = path;

/** @param {import("node:path").FormatInputPathObject} parts */
path.format = (parts) => format(parts?.ext && !parts.ext.startsWith(".") ? { ...parts, ext: `.${parts.ext}` } : parts);
path.toNamespacedPath = (/** @type {string} */ name) => name;
Object.assign(path, lacking("path", ["matchesGlob"], "use a package such as picomatch"));

const functionNames = Object.keys(path).filter((name) => typeof path[name] === "function");
path.win32 = { sep: "\\", delimiter: ";", ...lacking("path.win32", functionNames, "use a package such as pathe") };
