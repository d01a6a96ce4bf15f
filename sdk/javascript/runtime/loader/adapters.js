// The packages whose variant for browsers lacks something that the runtime can do, or gives other results.

import { warn } from "../console.js";

/** These need no sockets. In browsers they return no Buffers, cannot use streams or files, or ignore options. */
const BETTER_AS_IN_NODE = ["avsc", "ejs", "form-data", "iconv-lite", "jszip", "nunjucks", "papaparse", "pino", "yaml"];

/** Browsers compute signatures only asynchronously, so `webhooks.constructEvent` would throw. */
const STRIPE = `
SubtleCryptoProvider.prototype.computeHMACSignature = (payload, secret) =>
  process.getBuiltinModule("node:crypto").createHmac("sha256", secret).update(payload, "utf8").digest("hex");`;

/** Replaces the function that opens a destination, because the last declaration of a name wins. */
const PINO = `
function buildSafeSonicBoom({ fd, dest = fd }) {
  if (dest === 1 || dest === 2) return dest === 1 ? process.stdout : process.stderr;
  throw new Error("pino cannot write files in the sandbox: log to standard output or standard error");
}`;

/** The exports of `http-clients.js`, as code in a package can reach them. */
const CLIENTS = 'globalThis[Symbol.for("millrace.clients")]';

/** The changes to files, by their paths. They keep the numbers of lines. @type {[RegExp, (source: string) => string][]} */
const ADAPTERS = [
  [/node_modules\/stripe\/(?:cjs|esm)\/crypto\/SubtleCryptoProvider\.js$/, (source) => source + STRIPE],
  [/node_modules\/axios\/(?:lib\/axios\.js|dist\/browser\/axios\.cjs)$/, (source) => `${source}\n${CLIENTS}.adaptAxios(axios);`],
  [/node_modules\/node-fetch\/browser\.js$/, () => `module.exports = ${CLIENTS}.nodeFetchOf(require("./lib/index.js"));`],
  [
    /node_modules\/pino\/lib\/tools\.js$/,
    (source) =>
      source
        .replace("process.versions.node", "process.version.slice(1)")
        .replace("require('node:diagnostics_channel')", "{ tracingChannel: () => ({ hasSubscribers: false }) }") + PINO,
  ],
];

/** A bundle has the variants for browsers unchanged. These are their files, and what goes wrong. */
const BUNDLED_DIFFERENCES = {
  "axios/lib/platform/browser/index.js": "returns no Buffers or streams of Node.js",
  "axios/dist/browser/axios.cjs": "returns no Buffers or streams of Node.js",
  "form-data/lib/browser.js": "turns a Buffer into text",
  "node-fetch/browser.js": "ignores `timeout` and `size`",
  "pino/browser.js": "ignores `redact` and destinations",
};

/** Returns whether to ignore a package's variant for browsers. @param {string | undefined} name */
export const keepsNodeVariant = (name) => BETTER_AS_IN_NODE.includes(name ?? "");

/** Returns the code to evaluate for a file of a package. @param {string} path @param {string} source */
export function adapted(path, source) {
  const adapt = ADAPTERS.find(([pattern]) => pattern.test(path))?.[1];
  return adapt ? adapt(source) : source;
}

/** The bundler names each file in a comment. @param {string} script */
export function warnOfBrowserVariants(script) {
  for (const [file, difference] of Object.entries(BUNDLED_DIFFERENCES)) {
    // In QuickJS, `split` searches much faster than `includes`.
    if (script.split(`node_modules/${file}`, 2).length === 1) continue;

    const [name] = file.split("/");
    warn(`the bundle has ${name} for browsers, which ${difference}. If that matters, upload a ZIP file with node_modules`);
  }
}
