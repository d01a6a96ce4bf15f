// The component's files, which the host holds until they are read (`host/runtimes/modules/src/services/files.rs`).
//
// A path is relative to the root, and has no leading slash. The root is the empty path.

import { ask } from "./services.js";

/** Returns the path that another leads to from a folder. @param {string} folder @param {string} path */
export function joined(folder, path) {
  const parts = [];
  for (const part of (path.startsWith("/") ? path : `${folder}/${path}`).split("/")) {
    if (part === "..") parts.pop();
    else if (part !== "." && part !== "") parts.push(part);
  }
  return parts.join("/");
}

/** @param {string} path */
export const folderOf = (path) => path.slice(0, Math.max(0, path.lastIndexOf("/")));

/** @param {string} path */
export const urlOf = (path) => `file:///${encodeURI(path).replace(/[?#]/g, encodeURIComponent)}`;

/** Returns the absolute path of a `file:` URL. @param {string | URL} url */
export const pathOfUrl = (url) => decodeURIComponent(new URL(url).pathname);

/** @param {string} path @returns {{ isFolder: boolean, size: number } | null} */
export const stat = (path) => ask("files", { stat: path });

/** @param {string} path */
export const isFile = (path) => stat(path)?.isFolder === false;

/** @param {string} folder @returns {string[]} */
export const list = (folder) => ask("files", { list: folder });

/** Returns a file's text, or `undefined` if there is no such file. @param {string} path */
export function readText(path) {
  const parts = [];
  for (let offset = 0; offset !== null;) {
    const answer = ask("files", { text: [path, offset] });
    if (!answer) return undefined;

    parts.push(answer[0]);
    offset = answer[1];
  }
  return parts.join("");
}

/** Like `readText`, but leaves out a byte order mark. @param {string} path */
export function readCodeText(path) {
  const text = readText(path);
  return text?.startsWith("\uFEFF") ? text.slice(1) : text;
}

/**
 * Fills an array with a file's bytes from an offset on. Returns their number, which is smaller at the end of the file.
 * @param {string} path @param {number} offset @param {Uint8Array} target
 */
export function readInto(path, offset, target) {
  let filled = 0;
  while (filled < target.length) {
    const part = Uint8Array.fromBase64(ask("files", { bytes: [path, offset + filled, target.length - filled] }));
    if (part.length === 0) break;

    target.set(part, filled);
    filled += part.length;
  }
  return filled;
}
