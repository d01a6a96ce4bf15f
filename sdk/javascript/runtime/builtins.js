// The modules of Node.js that the runtime has. Each is evaluated on first use.

import { lazyModule, library, provideBuiltins } from "./libraries.js";

/** @param {string} file */
const own = (file) => lazyModule(`node/${file}.js`);

/** @type {Record<string, () => any>} */
const BUILTINS = {
  assert: () => library("assert"),
  "assert/strict": () => library("assert").strict,
  buffer: () => own("buffer").buffer,
  console: () => globalThis.console,
  crypto: () => own("crypto").crypto,
  events: () => own("events").EventEmitter,
  fs: () => own("fs").fs,
  "fs/promises": () => own("fs").promises,
  module: () => own("module").module,
  os: () => own("os").os,
  path: () => own("path").path,
  "path/posix": () => own("path").path,
  perf_hooks: () => ({ performance }),
  process: () => own("process").process,
  querystring: () => library("unenv/querystring").default,
  stream: () => own("stream").Stream,
  "stream/consumers": () => ({ ...own("stream-consumers") }),
  "stream/promises": () => own("stream").Stream.promises,
  "stream/web": () => ({ ...lazyModule("web/streams.js"), ...lazyModule("web/compression-streams.js") }),
  string_decoder: () => ({ ...own("string-decoder") }),
  timers: () => own("timers").timers,
  "timers/promises": () => own("timers").promises,
  tty: () => ({ isatty: () => false }),
  url: () => library("unenv/url").default,
  util: () => own("util").util,
  "util/types": () => own("util-types").types,
  zlib: () => own("zlib").zlib,
};

export const BUILTIN_NAMES = Object.keys(BUILTINS);

/** @type {Map<string, any>} */
const loaded = new Map();

/** Returns what `require` returns in Node.js, or `undefined`. @param {string} name Without "node:". @returns {any} */
export function builtin(name) {
  if (!Object.hasOwn(BUILTINS, name)) return undefined;

  if (!loaded.has(name)) loaded.set(name, BUILTINS[name]());
  return loaded.get(name);
}

provideBuiltins(builtin);
