// The synchronous functions of `node:fs`, from which fs.js derives the others. They read the component's files.

import { builtin } from "../builtins.js";
import { folderOf, isFile, joined, list, pathOfUrl, readInto, readText, stat } from "../files.js";

/** @typedef {string | URL | Uint8Array} PathLike */
/** @typedef {string | { encoding?: string | null, [name: string]: any } | null} Options */

/** Maximum number of files that are open at once. */
const OPEN_FILES_MAX = 1_024;
/** The numbers below are those of the standard streams. */
const FIRST_DESCRIPTOR = 3;

export const constants = {
  F_OK: 0,
  X_OK: 1,
  W_OK: 2,
  R_OK: 4,
  O_RDONLY: 0,
  S_IFMT: 0o170000,
  S_IFDIR: 0o40000,
  S_IFREG: 0o100000,
};

/** @type {Record<string, [errno: number, description: string]>} */
const ERRORS = {
  ENOENT: [-2, "no such file or directory"],
  EBADF: [-9, "bad file descriptor"],
  ENOTDIR: [-20, "not a directory"],
  EISDIR: [-21, "illegal operation on a directory"],
  EMFILE: [-24, "too many open files"],
  EROFS: [-30, "read-only file system (a job can only read its attached files: keep data in state, or write it to a sink)"],
};

/** @type {Map<number, { path: string, position: number }>} */
const openFiles = new Map();

/** Returns an error as Node.js makes it. @param {string} code @param {string} syscall @param {unknown} [path] */
export function systemError(code, syscall, path) {
  const [errno, description] = ERRORS[code];
  if (path === undefined) return Object.assign(new Error(`${code}: ${description}, ${syscall}`), { errno, code, syscall });
  return Object.assign(new Error(`${code}: ${description}, ${syscall} '${path}'`), { errno, code, syscall, path });
}

/** @param {Options | undefined} options @returns {Record<string, any>} */
export const optionsOf = (options) => (typeof options === "string" ? { encoding: options } : (options ?? {}));

/** @param {PathLike} path */
function textOf(path) {
  if (typeof path === "string") return path;
  if (path instanceof Uint8Array) return new TextDecoder().decode(path);
  if (path instanceof URL && path.protocol === "file:") return pathOfUrl(path);

  const error = new TypeError(`a path has to be a string, a Buffer or a file: URL, but is ${String(path)}`);
  throw Object.assign(error, { code: path instanceof URL ? "ERR_INVALID_URL_SCHEME" : "ERR_INVALID_ARG_TYPE" });
}

/** @param {string} path @returns {boolean} */
const isBelowFile = (path) => path !== "" && (isFile(folderOf(path)) || isBelowFile(folderOf(path)));

/** Finds a file or folder, or throws. @param {PathLike} given @param {string} syscall */
function find(given, syscall) {
  const text = textOf(given);
  const path = joined("", text);
  const found = text === "" ? null : stat(path);
  if (!found) throw systemError(isBelowFile(path) ? "ENOTDIR" : "ENOENT", syscall, text);
  if (!found.isFolder && text.endsWith("/")) throw systemError("ENOTDIR", syscall, text);

  return { path, ...found };
}

/** @param {number} fd @param {string} syscall */
function opened(fd, syscall) {
  const file = openFiles.get(fd);
  if (!file) throw systemError("EBADF", syscall);
  return file;
}

/** What `Stats` and `Dirent` share. There are only files and folders. */
class Entry {
  #isFolder;

  /** @param {boolean} isFolder */
  constructor(isFolder) {
    this.#isFolder = isFolder;
  }

  isFile() {
    return !this.#isFolder;
  }

  isDirectory() {
    return this.#isFolder;
  }
}
for (const kind of ["SymbolicLink", "BlockDevice", "CharacterDevice", "FIFO", "Socket"]) {
  Object.defineProperty(Entry.prototype, `is${kind}`, { value: () => false });
}

/** An upload keeps no times, so they are all the start of 1970. */
export class Stats extends Entry {
  /** @param {{ isFolder: boolean, size: number }} found @param {boolean} [isBigInt] */
  constructor({ isFolder, size }, isBigInt) {
    super(isFolder);

    const number = isBigInt ? BigInt : Number;
    this.size = number(size);
    this.mode = number(isFolder ? constants.S_IFDIR | 0o555 : constants.S_IFREG | 0o444);
    for (const time of ["atime", "mtime", "ctime", "birthtime"])
      Object.assign(this, { [time]: new Date(0), [`${time}Ms`]: number(0) });
  }
}

export class Dirent extends Entry {
  /** @param {string} name @param {string} parentPath @param {boolean} isFolder */
  constructor(name, parentPath, isFolder) {
    super(isFolder);
    this.name = name;
    this.parentPath = parentPath;
    this.path = parentPath;
  }
}

/** @param {PathLike} path @param {{ bigint?: boolean, throwIfNoEntry?: boolean }} [options] */
export function statSync(path, options) {
  if (options?.throwIfNoEntry === false && !existsSync(path)) return undefined;
  return new Stats(find(path, "stat"), options?.bigint);
}

/** @param {PathLike} path @param {{ bigint?: boolean, throwIfNoEntry?: boolean }} [options] */
export function lstatSync(path, options) {
  if (options?.throwIfNoEntry === false && !existsSync(path)) return undefined;
  return new Stats(find(path, "lstat"), options?.bigint);
}

/** @param {number} fd @param {{ bigint?: boolean }} [options] */
export const fstatSync = (fd, options) => new Stats(find(`/${opened(fd, "fstat").path}`, "fstat"), options?.bigint);

/** @param {PathLike} path */
export function existsSync(path) {
  try {
    find(path, "access");
    return true;
  } catch {
    return false;
  }
}

/** @param {PathLike} path */
export function accessSync(path, mode = constants.F_OK) {
  find(path, "access");
  if (mode & constants.W_OK) throw systemError("EROFS", "access", textOf(path));
}

/** @param {PathLike} path */
export const realpathSync = (path) => `/${find(path, "realpath").path}`;

/**
 * Returns whether the host has added a folder to the root: for its settings, temporary files or time zones.
 * @param {string} name
 */
function isSystemFolder(name) {
  if (isFile(name)) return false;
  if (name === "tmp") return list(name).length === 0;
  if (name === "usr") return list(name).length === 1 && list("usr/share").length === 1;
  return name === ".millrace";
}

/** @param {PathLike} given @param {Options} [options] */
export function readdirSync(given, options) {
  const { encoding, recursive, withFileTypes } = optionsOf(options);
  const { path, isFolder } = find(given, "scandir");
  if (!isFolder) throw systemError("ENOTDIR", "scandir", textOf(given));

  const entries = [];
  const folders = [""];
  for (const folder of folders) {
    const absolute = joined(path, folder);
    const names = list(absolute).filter((name) => absolute !== "" || !isSystemFolder(name));

    for (const name of names.sort()) {
      const relative = joined(folder, name);
      const isInnerFolder = !isFile(joined(absolute, name));
      if (recursive && isInnerFolder) folders.push(relative);

      const parentPath = folder === "" ? textOf(given) : builtin("path").join(textOf(given), folder);
      entries.push(withFileTypes ? new Dirent(name, parentPath, isInnerFolder) : encoded(relative, encoding));
    }
  }
  return entries;
}

/** @param {string} name @param {string | undefined} encoding */
function encoded(name, encoding) {
  if (!encoding) return name;

  const bytes = builtin("buffer").Buffer.from(name);
  return encoding === "buffer" ? bytes : bytes.toString(encoding);
}

/** @param {PathLike} path @param {string | number | null | undefined} flags */
function findForReading(path, flags) {
  if (!["r", "rs", "sr", constants.O_RDONLY].includes(flags ?? "r")) throw systemError("EROFS", "open", textOf(path));
  return find(path, "open");
}

/** @param {PathLike | number} file @param {Options} [options] */
export function readFileSync(file, options) {
  const { encoding, flag } = optionsOf(options);
  const open = typeof file === "number" ? opened(file, "read") : undefined;
  const { path, isFolder, size } = findForReading(open ? `/${open.path}` : /** @type {PathLike} */ (file), flag);
  if (isFolder) throw systemError("EISDIR", "read");

  const start = open?.position ?? 0;
  if (open) open.position = size;
  if (start === 0 && /^utf-?8$/i.test(encoding)) return readText(path);

  const bytes = builtin("buffer").Buffer.alloc(size - start);
  readInto(path, start, bytes);
  return encoding ? bytes.toString(encoding) : bytes;
}

/** @param {PathLike} given @param {string | number} [flags] */
export function openSync(given, flags) {
  const { path } = findForReading(given, flags);
  if (openFiles.size === OPEN_FILES_MAX) throw systemError("EMFILE", "open", textOf(given));

  let fd = FIRST_DESCRIPTOR;
  while (openFiles.has(fd)) fd++;
  openFiles.set(fd, { path, position: 0 });
  return fd;
}

/** @param {number} fd */
export function closeSync(fd) {
  if (!openFiles.delete(fd)) throw systemError("EBADF", "close");
}

/**
 * @param {number} fd @param {ArrayBufferView} buffer
 * @param {any[]} rest An offset, a length and a position, or an object of them.
 */
export function readSync(fd, buffer, ...rest) {
  const range =
    typeof rest[0] === "object" && rest[0] !== null ? rest[0] : { offset: rest[0], length: rest[1], position: rest[2] };
  const offset = range.offset ?? 0;
  const length = range.length ?? buffer.byteLength - offset;
  if (offset < 0 || length < 0 || offset + length > buffer.byteLength) {
    throw Object.assign(new RangeError("the offset and the length have to be within the buffer"), { code: "ERR_OUT_OF_RANGE" });
  }

  const file = opened(fd, "read");
  if (!isFile(file.path)) throw systemError("EISDIR", "read");

  const position = Number(range.position ?? -1);
  const target = new Uint8Array(buffer.buffer, buffer.byteOffset + offset, length);
  const count = readInto(file.path, position < 0 ? file.position : position, target);
  if (position < 0) file.position += count;
  return count;
}
