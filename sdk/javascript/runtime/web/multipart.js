// Converts between `FormData` and the bodies of forms.

import { TextDecoder, TextEncoder } from "../encoding.js";
import { URLSearchParams } from "../url.js";
import { File } from "./blobs.js";
import { FormData } from "./form-data.js";

/** @param {string} text */
const withCrLf = (text) => text.replace(/\r\n?|\n/g, "\r\n");

/** @param {string} name */
const escaped = (name) => name.replace(/["\r\n]/g, encodeURIComponent);

/** @param {string} name */
const unescaped = (name) => name.replace(/%(?:22|0D|0A)/gi, decodeURIComponent);

/** @param {[string, any][]} entries @param {string} boundary */
async function* chunksOf(entries, boundary) {
  for (const [name, value] of entries) {
    yield `--${boundary}\r\nContent-Disposition: form-data; name="${escaped(withCrLf(name))}"`;
    if (typeof value === "string") {
      yield `\r\n\r\n${withCrLf(value)}\r\n`;
      continue;
    }

    if (value.name) yield `; filename="${escaped(value.name)}"`;
    yield `\r\nContent-Type: ${value.type || "application/octet-stream"}\r\n\r\n`;
    yield await value.arrayBuffer();
    yield "\r\n";
  }
  yield `--${boundary}--\r\n`;
}

/** Returns the chunks of a body, and its type. @param {Iterable<[string, unknown]>} form */
export function encodeForm(form) {
  const boundary = `----formdata-${crypto.randomUUID()}`;
  return [chunksOf([...form], boundary), `multipart/form-data; boundary=${boundary}`];
}

/** Returns a parameter of a header. @param {string} header @param {string} name */
function parameterOf(header, name) {
  const [, quoted, plain] = new RegExp(`;\\s*${name}=(?:"([^"]*)"|([^;\\s]+))`, "i").exec(header) ?? [];
  return quoted ?? plain;
}

/** Returns the bytes between the occurrences of an ASCII text. @param {Uint8Array} bytes @param {string} separator */
function split(bytes, separator) {
  const wanted = new TextEncoder().encode(separator);
  const parts = [];
  let start = 0;
  for (let at = bytes.indexOf(wanted[0]); at >= 0; at = bytes.indexOf(wanted[0], Math.max(at + 1, start))) {
    if (!wanted.every((byte, offset) => bytes[at + offset] === byte)) continue;
    parts.push(bytes.subarray(start, at));
    start = at + wanted.length;
  }
  return [...parts, bytes.subarray(start)];
}

/** @param {Uint8Array} bytes */
const textOf = (bytes) => new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);

const malformed = () => new TypeError("Failed to parse body as FormData.");

/** @param {Uint8Array} part With the line breaks after and before its boundaries. @returns {[string, unknown]} */
function entryOf(part) {
  const [head] = split(part, "\r\n\r\n");
  const content = part.subarray(head.length + "\r\n\r\n".length, -"\r\n".length);
  const headers = textOf(head);

  const [disposition = ""] = /^content-disposition:.*/im.exec(headers) ?? [];
  const [name, filename] = [parameterOf(disposition, "name"), parameterOf(disposition, "filename")];
  if (name === undefined) throw malformed();
  if (filename === undefined) return [unescaped(name), textOf(content)];

  const [, type = "text/plain"] = /^content-type: *(.*)/im.exec(headers) ?? [];
  return [unescaped(name), new File([content], unescaped(filename), { type })];
}

/** @param {Uint8Array} bytes @param {string} type @returns {Iterable<any[]>} */
function entriesOf(bytes, type) {
  if (/^application\/x-www-form-urlencoded\b/i.test(type)) return new URLSearchParams(textOf(bytes));

  const boundary = /^multipart\/form-data\b/i.test(type) && parameterOf(type, "boundary");
  if (!boundary) throw new TypeError('Content-Type was not one of "multipart/form-data" or "application/x-www-form-urlencoded".');

  const [, ...parts] = split(bytes, `--${boundary}`);
  const end = parts.pop();
  if (!end || !textOf(end).startsWith("--")) throw malformed();
  return parts.map(entryOf);
}

/** @param {Uint8Array} bytes @param {string} type */
export function decodeForm(bytes, type) {
  const form = new FormData();
  for (const [name, value] of entriesOf(bytes, type)) form.append(name, value);
  return form;
}
