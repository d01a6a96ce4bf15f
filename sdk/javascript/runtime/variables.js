// The job's environment variables, which `process.env` shows.

import { ask } from "./services.js";
import { useLocalZone } from "./zones.js";

/** As in Node.js, values become strings, and a change of `TZ` takes effect at once. @type {Record<string, string>} */
export const env = new Proxy(/** @type {Record<string, string>} */ ({}), {
  set(values, name, value) {
    if (name === "TZ") useLocalZone(String(value));
    return Reflect.set(values, name, String(value));
  },
  deleteProperty(values, name) {
    if (name === "TZ") useLocalZone(undefined);
    return Reflect.deleteProperty(values, name);
  },
});

/** Applies the changes since the last update. A test or preview has stand-ins for secrets only while the application loads. */
export function updateVariables() {
  for (const [name, value] of ask("changedVariables", null)) {
    if (value === null) delete env[name];
    else env[name] = value;
  }
}

export const hasVariables = () => Object.keys(env).length > 0;
