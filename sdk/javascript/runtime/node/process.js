// `node:process`. An instance is no process of its own: it has no arguments, gets no signals, and cannot exit.

import { builtin } from "../builtins.js";
import { ask } from "../services.js";
import { env } from "../variables.js";

const NANOSECONDS_PER_SECOND = 1_000_000_000n;

/** The methods of an event emitter that add or remove listeners. */
const LISTENING = [
  "on",
  "once",
  "off",
  "addListener",
  "prependListener",
  "removeListener",
  "removeAllListeners",
  "setMaxListeners",
];

/** Returns an object with the methods of an emitter that has no events. @template {object} T @param {T} members */
function withoutEvents(members) {
  for (const name of LISTENING) Object.assign(members, { [name]: () => members });
  return Object.assign(members, { emit: () => false, listeners: () => [], listenerCount: () => 0 });
}

/** @param {1 | 2} fd */
function logStream(fd) {
  /** @param {string | Uint8Array} chunk @param {unknown[]} rest An encoding and a callback, which are both optional. */
  function write(chunk, ...rest) {
    const [encoding] = rest;
    const isEncoded = typeof chunk !== "string" || typeof encoding === "string";
    ask("print", [isEncoded ? builtin("buffer").Buffer.from(chunk, encoding).toString() : chunk, fd === 2]);

    const done = rest.at(-1);
    if (typeof done === "function") nextTick(done);
    return true;
  }
  return withoutEvents({ fd, isTTY: false, writable: true, write });
}

/** @param {Function} callback @param {unknown[]} given */
function nextTick(callback, ...given) {
  if (typeof callback !== "function") throw new TypeError("process.nextTick() needs a function");
  queueMicrotask(() => callback(...given));
}

const nowNanoseconds = () => BigInt(Math.round(performance.now() * 1e6));

/** @param {[number, number]} [since] */
function hrtime([seconds, nanoseconds] = [0, 0]) {
  const elapsed = nowNanoseconds() - BigInt(seconds) * NANOSECONDS_PER_SECOND - BigInt(nanoseconds);
  return [Number(elapsed / NANOSECONDS_PER_SECOND), Number(elapsed % NANOSECONDS_PER_SECOND)];
}
hrtime.bigint = nowNanoseconds;

/** @param {string | Error} warning @param {string | { type?: string }} [options] */
function emitWarning(warning, options) {
  const type = (typeof options === "string" ? options : options?.type) ?? "Warning";
  ask("print", [warning instanceof Error ? `${warning}\n` : `${type}: ${warning}\n`, true]);
}

/** @param {string} name */
const unavailable = (name) => () => {
  throw new Error(`process.${name}() is not available in the sandbox`);
};

export const process = withoutEvents({
  env,
  argv: ["millrace", "/millrace"],
  execArgv: [],
  pid: 1,
  title: "millrace",
  platform: "linux",
  arch: "wasm32",

  // The release whose APIs the runtime follows. But packages take `versions.node` for a sign that they can open sockets.
  version: "v20.0.0",
  versions: {},

  stdout: logStream(1),
  stderr: logStream(2),
  cwd: () => "/",
  uptime: () => performance.now() / 1_000,
  getBuiltinModule: (/** @type {string} */ name) => builtin(name.replace(/^node:/, "")),
  nextTick,
  hrtime,
  emitWarning,

  exit(code = 0) {
    throw new Error(`the application called process.exit(${code}), but a job ends only with its input or when it is stopped`);
  },
  chdir: unavailable("chdir"),
  cpuUsage: unavailable("cpuUsage"),
  kill: unavailable("kill"),
  memoryUsage: unavailable("memoryUsage"),
});
