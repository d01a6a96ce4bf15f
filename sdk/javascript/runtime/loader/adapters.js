// The packages whose variant for browsers lacks something that the runtime can do.

/** These need no sockets. In browsers they return no Buffers, or cannot use streams or files. */
const BETTER_AS_IN_NODE = ["avsc", "ejs", "iconv-lite", "jszip", "nunjucks", "papaparse", "yaml"];

/** Browsers compute signatures only asynchronously, so `webhooks.constructEvent` would throw. */
const STRIPE = `
SubtleCryptoProvider.prototype.computeHMACSignature = (payload, secret) =>
  process.getBuiltinModule("node:crypto").createHmac("sha256", secret).update(payload, "utf8").digest("hex");`;

/** Returns whether to ignore a package's variant for browsers. @param {string | undefined} name */
export const keepsNodeVariant = (name) => BETTER_AS_IN_NODE.includes(name ?? "");

/** Returns the code to append to a file of a package. @param {string} path */
export function additionTo(path) {
  return /node_modules\/stripe\/(?:cjs|esm)\/crypto\/SubtleCryptoProvider\.js$/.test(path) ? STRIPE : "";
}
