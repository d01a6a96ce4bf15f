// `process.env`. Packages take a global `process` for a sign of Node.js, so it exists only in jobs that have variables, and
// only after the application has loaded.

import { ask } from "./services.js";

let isLoaded = false;

/** Sets the job's environment variables, once. */
export function loadVariables() {
  if (isLoaded) return;
  isLoaded = true;

  const variables = ask("variables", []);
  if (variables.length === 0) return;

  // The application may have brought a `process` of its own.
  const globals = /** @type {any} */ (globalThis);
  globals.process ??= {};
  globals.process.env = Object.assign(globals.process.env ?? {}, Object.fromEntries(variables));
}
