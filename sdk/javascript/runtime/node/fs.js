// `node:fs` and `node:fs/promises`, for reading the component's files. The working directory is their root.

import { builtin } from "../builtins.js";
import * as sync from "./fs-sync.js";

const { Dirent, Stats, constants, optionsOf, systemError } = sync;

/** As in Node.js. */
const STREAM_CHUNK_BYTES = 64 * 1024;
const HANDLE_READ_BYTES = 16 * 1024;

const READING = ["access", "lstat", "readFile", "readdir", "realpath", "stat"];
const WITH_DESCRIPTORS = ["close", "fstat", "open"];
const WRITING = `appendFile chmod chown copyFile cp link mkdir mkdtemp rename rm rmdir symlink truncate unlink utimes write
  writeFile`.split(/\s+/);
const UNAVAILABLE = ["glob", "opendir", "readlink", "statfs", "watch"];

/** @param {string} name @returns {Function} */
function synchronous(name) {
  if (WRITING.includes(name)) {
    return (/** @type {unknown} */ path) => {
      throw systemError("EROFS", name, path);
    };
  }
  if (UNAVAILABLE.includes(name)) {
    return () => {
      throw new Error(`fs.${name} is not available in the sandbox`);
    };
  }
  return Reflect.get(sync, `${name}Sync`);
}

/** Returns the variant of a function that takes a callback as its last argument. @param {Function} run */
function withCallback(run) {
  return (/** @type {any[]} */ ...given) => {
    const callback = given.pop();
    if (typeof callback !== "function") throw new TypeError("the last argument has to be a callback");

    /** @type {unknown[]} */
    let outcome;
    try {
      outcome = [null, run(...given)];
    } catch (error) {
      outcome = [error];
    }
    queueMicrotask(() => callback(...outcome));
  };
}

/** Takes a buffer and what `readSync` takes after it, or one object with all of that. @param {number} fd @param {any[]} given */
function readAny(fd, ...given) {
  const [buffer, ...range] = ArrayBuffer.isView(given[0])
    ? given
    : [given[0]?.buffer ?? builtin("buffer").Buffer.alloc(HANDLE_READ_BYTES), given[0]];
  return { bytesRead: sync.readSync(fd, buffer, ...range), buffer };
}

/** @param {import("./fs-sync.js").PathLike} path @param {import("./fs-sync.js").Options} [options] */
function createReadStream(path, options) {
  const {
    start,
    end = Infinity,
    highWaterMark = STREAM_CHUNK_BYTES,
    autoClose = true,
    encoding,
    flags,
    signal,
    fd,
  } = optionsOf(options);

  const stream = new (builtin("stream").Readable)({
    highWaterMark,
    encoding,
    signal,

    construct: (/** @type {Function} */ done) =>
      withCallback(() => {
        if (stream.fd !== null) return;

        stream.fd = sync.openSync(path, flags);
        stream.emit("open", stream.fd);
        stream.emit("ready");
      })(done),

    read(/** @type {number} */ size) {
      const position = (start ?? 0) + stream.bytesRead;
      const buffer = builtin("buffer").Buffer.alloc(Math.max(0, Math.min(size, end - position + 1)));
      fs.read(stream.fd, buffer, { position: start === undefined ? null : position }, (/** @type {any} */ error, count = 0) => {
        if (error) return void stream.destroy(error);

        stream.bytesRead += count;
        stream.push(count === 0 ? null : buffer.subarray(0, count));
      });
    },

    destroy(/** @type {Error | null} */ error, /** @type {Function} */ done) {
      if (stream.fd === null || !autoClose) return done(error);
      return fs.close(stream.fd, () => done(error));
    },
  });
  return Object.assign(stream, { path, fd: fd?.fd ?? fd ?? null, bytesRead: 0, close: () => stream.destroy() });
}

class FileHandle {
  /** @param {number} fd */
  constructor(fd) {
    this.fd = fd;
  }

  /** @param {any[]} given */
  async read(...given) {
    return readAny(this.fd, ...given);
  }

  /** @param {import("./fs-sync.js").Options} [options] */
  async readFile(options) {
    return sync.readFileSync(this.fd, options);
  }

  /** @param {{ bigint?: boolean }} [options] */
  async stat(options) {
    return sync.fstatSync(this.fd, options);
  }

  /** @param {import("./fs-sync.js").Options} [options] */
  createReadStream(options) {
    const stream = createReadStream("", { ...optionsOf(options), fd: this.fd, autoClose: false });
    return optionsOf(options).autoClose === false ? stream : stream.once("close", () => this.close());
  }

  async close() {
    if (this.fd >= 0) sync.closeSync(this.fd);
    this.fd = -1;
  }
}

/** @type {Record<string, any>} */
export const promises = {
  constants,
  open: async (/** @type {string} */ path, /** @type {string} */ flags) => new FileHandle(sync.openSync(path, flags)),
};

/** @type {Record<string, any>} */
export const fs = { promises, constants, Dirent, Stats, createReadStream, existsSync: sync.existsSync, readSync: sync.readSync };

for (const name of [...READING, ...WITH_DESCRIPTORS, ...WRITING, ...UNAVAILABLE]) {
  const run = synchronous(name);
  fs[`${name}Sync`] = run;
  fs[name] = UNAVAILABLE.includes(name) ? run : withCallback(run);
  if (!WITH_DESCRIPTORS.includes(name)) promises[name] = async (/** @type {unknown[]} */ ...given) => run(...given);
}

fs.createWriteStream = synchronous("write");

/** @param {string} path @param {(exists: boolean) => void} callback */
fs.exists = (path, callback) => queueMicrotask(() => callback(sync.existsSync(path)));

/** Unlike the others, its callback gets two results. @param {number} fd @param {any[]} given */
fs.read = (fd, ...given) => {
  const callback = given.pop();
  const done = (/** @type {Error | null} */ error, /** @type {any} */ result) =>
    callback(error, result?.bytesRead, result?.buffer);
  withCallback(readAny)(fd, ...given, done);
};

// `util.promisify` looks for this where a callback differs from the usual.
const PROMISIFIED = Symbol.for("nodejs.util.promisify.custom");
fs.exists[PROMISIFIED] = async (/** @type {string} */ path) => sync.existsSync(path);
fs.read[PROMISIFIED] = async (/** @type {number} */ fd, /** @type {any[]} */ ...given) => readAny(fd, ...given);
