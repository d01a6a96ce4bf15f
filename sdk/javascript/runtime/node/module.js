// `node:module`, which gives an ES module a `require`.

import { BUILTIN_NAMES } from "../builtins.js";
import { joined, pathOfUrl } from "../files.js";
import { createRequire } from "../loader/commonjs.js";
import { isNodeModule } from "../loader/missing.js";

export const module = {
  builtinModules: BUILTIN_NAMES,
  isBuiltin: (/** @type {string} */ name) => isNodeModule(name.replace(/^node:/, "")),

  /** @param {string | URL} file An absolute path or a `file:` URL. */
  createRequire(file) {
    const path = String(file).startsWith("file:") ? pathOfUrl(file) : String(file);
    if (!path.startsWith("/"))
      throw new TypeError(`createRequire() takes an absolute path or import.meta.url, but got '${file}'`);

    return createRequire(joined("", path.endsWith("/") ? `${path}index.js` : path));
  },
};
