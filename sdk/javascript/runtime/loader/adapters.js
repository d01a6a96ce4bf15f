// Additions to the files of packages whose variant for browsers refuses something that the runtime can do.

/** Browsers compute signatures only asynchronously, so `webhooks.constructEvent` would throw. */
const STRIPE = `
SubtleCryptoProvider.prototype.computeHMACSignature = (payload, secret) =>
  process.getBuiltinModule("node:crypto").createHmac("sha256", secret).update(payload, "utf8").digest("hex");`;

/** Returns the code to append to a file of a package. @param {string} path */
export function additionTo(path) {
  return /node_modules\/stripe\/(?:cjs|esm)\/crypto\/SubtleCryptoProvider\.js$/.test(path) ? STRIPE : "";
}
