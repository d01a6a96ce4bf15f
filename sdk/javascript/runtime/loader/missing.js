// The modules of Node.js that the runtime lacks.
//
// Many packages import such a module at their top, and need it only for a few of their functions. They get a stand-in, which
// throws when it is used. The application's own files get the error at once, so that their deployment fails.

import { BUILTIN_NAMES } from "../builtins.js";
import { lazyModule } from "../libraries.js";

const NETWORK = ["dgram", "dns", "http", "http2", "https", "net", "tls"];

/** Those that can be imported without "node:". */
const OTHERS = `async_hooks child_process cluster constants diagnostics_channel domain inspector punycode readline repl sys
  trace_events tty v8 vm wasi worker_threads dns/promises inspector/promises path/win32 readline/promises`.split(/\s+/);

/** Code reads these to find out what kind of value it has. */
const PROBES = ["then", "__esModule", "toJSON"];

/** @param {string} name Without "node:". */
export const isNodeModule = (name) => BUILTIN_NAMES.includes(name) || NETWORK.includes(name) || OTHERS.includes(name);

/** Returns whether a member works although its module is missing. @param {string} name @param {string} member */
export const isAvailable = (name, member) => name === "net" && ["isIP", "isIPv4", "isIPv6"].includes(member);

/** @param {string} name Without "node:". */
export function whyMissing(name) {
  const advice = NETWORK.includes(name) ? "Use `fetch`, or a package that does" : "Use code that does not need it";
  return `the Node.js module node:${name} is not available in the sandbox. ${advice}`;
}

/**
 * Returns a stand-in for a module or one of its members. Classes can extend it, and it has every member.
 * @param {string} name Such as "http.request". @param {string} reason @returns {any}
 */
export function standIn(name, reason) {
  function refuse() {
    throw new Error(`cannot use ${name}: ${reason}`);
  }

  return new Proxy(refuse, {
    // Packages make an agent at their top, but it does nothing without a request.
    construct: (_, __, type) => (/^https?\.Agent$/.test(name) ? Object.create(type.prototype) : refuse()),

    // The helpers of compilers copy a module by inheriting from its prototype.
    getPrototypeOf: () => standIn(name, reason),

    get(target, member) {
      if (member === Symbol.toPrimitive) return refuse;
      if (typeof member === "symbol" || member in target || PROBES.includes(member)) return Reflect.get(target, member);
      if (isAvailable(name, member)) return lazyModule("node/addresses.js")[member];
      return standIn(member === "default" ? name : `${name}.${member}`, reason);
    },
  });
}
