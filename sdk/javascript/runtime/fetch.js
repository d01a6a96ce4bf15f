// `fetch`, `Headers` and `Response`. A request blocks until its whole response has come.

import { timedOut, timeoutsMs } from "./abort.js";
import { TextDecoder, TextEncoder, bytesOf } from "./encoding.js";
import { ask } from "./services.js";
import { URL, URLSearchParams } from "./url.js";

/** The limit of the Fetch standard. */
const REDIRECTS_MAX = 20;

/** @param {unknown} name */
function nameOf(name) {
  if (!/^[\w!#$%&'*+.^`|~-]+$/.test(`${name}`)) throw new TypeError(`"${name}" is an invalid header name`);
  return `${name}`.toLowerCase();
}

export class Headers {
  /** @type {Map<string, string[]>} */
  #values = new Map();

  /** @param {any} given */
  constructor(given = {}) {
    for (const [name, value] of given[Symbol.iterator] ? given : Object.entries(given)) this.append(name, value);
  }

  /** @param {unknown} name @param {unknown} value */
  append(name, value) {
    this.#values.set(nameOf(name), [
      ...(this.#values.get(nameOf(name)) ?? []),
      `${value}`.replace(/^[ \t\r\n]+|[ \t\r\n]+$/g, ""),
    ]);
  }

  /** @param {unknown} name @param {unknown} value */
  set(name, value) {
    this.delete(name);
    this.append(name, value);
  }

  /** @param {unknown} name */
  get(name) {
    return this.#values.get(nameOf(name))?.join(", ") ?? null;
  }

  /** @param {unknown} name */
  has(name) {
    return this.#values.has(nameOf(name));
  }

  /** @param {unknown} name */
  delete(name) {
    this.#values.delete(nameOf(name));
  }

  getSetCookie() {
    return [...(this.#values.get("set-cookie") ?? [])];
  }

  *entries() {
    for (const name of [...this.#values.keys()].sort()) {
      for (const value of name === "set-cookie" ? this.getSetCookie() : [this.get(name)]) yield [name, value];
    }
  }

  *keys() {
    for (const [name] of this) yield name;
  }

  *values() {
    for (const [, value] of this) yield value;
  }

  /** @param {Function} see */
  forEach(see) {
    for (const [name, value] of this) see(value, name, this);
  }

  [Symbol.iterator]() {
    return this.entries();
  }
}

/** Returns the bytes of a body, and sets its type unless it has one. @param {unknown} body @param {Headers} headers */
function bodyOf(body, headers) {
  if (body === undefined || body === null) return new Uint8Array();
  if (body instanceof ArrayBuffer || ArrayBuffer.isView(body)) return bytesOf(body).slice();
  const type = body instanceof URLSearchParams ? "application/x-www-form-urlencoded" : "text/plain";
  if (!headers.has("content-type")) headers.set("content-type", `${type};charset=UTF-8`);
  return new TextEncoder().encode(`${body}`);
}

export class Response {
  #bytes;
  url = "";
  redirected = false;
  bodyUsed = false;

  /** @param {unknown} [body] @param {{ status?: number, statusText?: string, headers?: unknown }} [options] */
  constructor(body, { status = 200, statusText = "", headers } = {}) {
    this.status = status;
    this.statusText = statusText;
    this.headers = new Headers(headers);
    this.#bytes = bodyOf(body, this.headers);
  }

  get ok() {
    return this.status >= 200 && this.status < 300;
  }

  get body() {
    throw new TypeError("a response has no stream here: use text(), json() or arrayBuffer()");
  }

  /** @param {(bytes: Uint8Array) => unknown} convert */
  #read(convert) {
    return new Promise((resolve) => {
      if (this.bodyUsed) throw new TypeError("Body is unusable: Body has already been read");
      this.bodyUsed = true;
      resolve(convert(this.#bytes));
    });
  }

  bytes() {
    return this.#read((bytes) => bytes);
  }

  arrayBuffer() {
    return this.#read((bytes) => bytes.buffer);
  }

  text() {
    return this.#read((bytes) => new TextDecoder().decode(bytes));
  }

  json() {
    return this.#read((bytes) => JSON.parse(new TextDecoder().decode(bytes)));
  }

  clone() {
    return Object.assign(new Response(this.#bytes, this), { url: this.url, redirected: this.redirected });
  }

  /** @param {unknown} value @param {ConstructorParameters<typeof Response>[1]} [options] */
  static json(value, options) {
    const headers = new Headers(options?.headers);
    if (!headers.has("content-type")) headers.set("content-type", "application/json");
    return new Response(JSON.stringify(value), { ...options, headers });
  }
}

/** @param {{ method: string, url: URL, headers: Headers, body: Uint8Array }} request @param {number | undefined} timeoutMs */
function send({ method, url, headers, body }, timeoutMs) {
  const length = body.length > 0 || /^(POST|PUT|PATCH)$/.test(method) ? [["content-length", `${body.length}`]] : [];
  const all = [...[...headers].filter(([name]) => name !== "content-length"), ...length];
  try {
    const answer = ask("http", { method, url: url.href, headers: all, body: body.toBase64(), timeoutMs });
    return new Response(Uint8Array.fromBase64(answer.body), answer);
  } catch (error) {
    const { message } = /** @type {Error} */ (error);
    throw timeoutMs !== undefined && message.endsWith("timed out") ? timedOut() : new TypeError(`fetch failed: ${message}`);
  }
}

/** @param {unknown} target @param {Record<string, any>} options */
function fetched(target, { method = "GET", headers: given, body, redirect = "follow", signal }) {
  signal?.throwIfAborted();
  const headers = new Headers(given);
  if (!headers.has("accept")) headers.set("accept", "*/*");
  const request = { method: method.toUpperCase(), url: new URL(target), headers, body: bodyOf(body, headers) };
  if ((body ?? null) !== null && /^(GET|HEAD)$/.test(request.method))
    throw new TypeError("Request with GET/HEAD method cannot have body.");
  for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
    const response = send(request, timeoutsMs.get(signal));
    const location =
      [301, 302, 303, 307, 308].includes(response.status) && redirect !== "manual" && response.headers.get("location");
    if (!location) return Object.assign(response, { url: request.url.href.split("#")[0], redirected: redirects > 0 });
    if (redirect === "error") throw new TypeError("fetch failed: unexpected redirect");
    const next = new URL(location, request.url);
    if (next.origin !== request.url.origin)
      for (const name of ["authorization", "proxy-authorization", "cookie"]) headers.delete(name);
    if (response.status === 303 ? request.method !== "HEAD" : response.status < 303 && request.method === "POST") {
      [request.method, request.body] = ["GET", new Uint8Array()];
      headers.delete("content-type");
    }
    request.url = next;
  }
  throw new TypeError(`fetch failed: more than ${REDIRECTS_MAX} redirects`);
}

/** @param {unknown} target @param {Record<string, any>} [options] */
export const fetch = (target, options) => new Promise((resolve) => resolve(fetched(target, options ?? {})));
