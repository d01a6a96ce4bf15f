// The bodies of requests and responses. Streams and blobs are loaded only if the program uses them.

import { builtin } from "./builtins.js";
import { TextDecoder, TextEncoder, bytesOf } from "./encoding.js";
import { lazyModule } from "./libraries.js";
import { URLSearchParams } from "./url.js";

/** @typedef {Uint8Array | AsyncIterable<unknown>} Source */

/** Unlike `instanceof`, this loads no class, and accepts those of packages. @param {any} value */
const tagOf = (value) => value[Symbol.toStringTag];

/** @param {unknown} chunk */
const chunkBytes = (chunk) => (typeof chunk === "string" ? new TextEncoder().encode(chunk) : bytesOf(chunk));

/** Returns the bytes of all parts in a new buffer. @param {Uint8Array[]} parts */
export function concatenated(parts) {
  const all = new Uint8Array(parts.reduce((length, part) => length + part.length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}

/** @param {AsyncIterable<unknown>} chunks */
async function collect(chunks) {
  const parts = [];
  for await (const chunk of chunks) parts.push(chunkBytes(chunk));
  return concatenated(parts);
}

/** @param {Blob} blob */
async function* chunksOfBlob(blob) {
  yield await blob.arrayBuffer();
}

/** @param {Source} source @returns {ReadableStream} */
function streamOf(source) {
  const chunks = source instanceof Uint8Array ? [source].values() : source[Symbol.asyncIterator]();
  /** @param {ReadableStreamDefaultController} controller */
  async function pull(controller) {
    for (let step = await chunks.next(); !step.done; step = await chunks.next()) {
      const bytes = chunkBytes(step.value);
      if (bytes.length > 0) return controller.enqueue(bytes);
    }
    controller.close();
  }

  const { ReadableStream } = lazyModule("web/streams.js");
  return new ReadableStream({ pull, cancel: () => chunks.return?.() }, { highWaterMark: 0 });
}

/** Bytes that can be read once. */
export class Content {
  /** @type {any} */
  #source;
  #isTaken = false;

  /** @param {Source} source */
  constructor(source) {
    this.#source = source;
  }

  get isUsed() {
    // Streams have no public way to tell whether they have been read.
    return this.#isTaken || this.#source["_disturbed"] === true;
  }

  /** @returns {ReadableStream} */
  get stream() {
    if (tagOf(this.#source) === "ReadableStream") return this.#source;

    this.#source = streamOf(this.#source);
    if (this.#isTaken) this.#source.getReader();
    return this.#source;
  }

  #requireUnused() {
    if (this.isUsed || this.#source.locked) throw new TypeError("Body is unusable: Body has already been read");
  }

  /** @returns {Source} */
  take() {
    this.#requireUnused();
    this.#isTaken = true;
    return this.#source;
  }

  /** Returns no promise if it has all bytes. */
  read() {
    const source = this.take();
    return source instanceof Uint8Array ? source : collect(source);
  }

  clone() {
    this.#requireUnused();
    if (this.#source instanceof Uint8Array) return new Content(this.#source.slice());

    const [kept, copy] = this.stream.tee();
    this.#source = kept;
    return new Content(copy);
  }
}

/** @param {any} body @returns {[source: Source, type?: string]} */
function sourceOf(body) {
  if (body instanceof ArrayBuffer || ArrayBuffer.isView(body)) return [bytesOf(body).slice()];
  if (tagOf(body) === "Blob" || tagOf(body) === "File") return [chunksOfBlob(body), body.type];
  if (typeof body.getBoundary === "function") {
    // The package form-data makes a stream of an old kind, which cannot be iterated.
    return [body.pipe(new (builtin("stream").PassThrough)()), body.getHeaders()["content-type"]];
  }
  if (tagOf(body) === "FormData") return lazyModule("web/multipart.js").encodeForm(body);
  if (body[Symbol.asyncIterator]) return [body];

  const type = body instanceof URLSearchParams ? "application/x-www-form-urlencoded" : "text/plain";
  return [chunkBytes(`${body}`), `${type};charset=UTF-8`];
}

/** Returns the content of a body, and sets its type unless it has one. @param {unknown} body @param {Headers} headers */
export function contentOf(body, headers) {
  if (body === undefined || body === null) return undefined;
  if (body instanceof Content) return body;

  const [source, type] = sourceOf(body);
  if (type && !headers.has("content-type")) headers.set("content-type", type);
  return new Content(source);
}

/** @typedef {import("./headers.js").Headers} Headers */

/** @type {(message: Message) => Content | undefined} */
export let contentIn;

/** What requests and responses share. */
export class Message {
  #headers;
  #content;

  static {
    contentIn = (message) => message.#content;
  }

  /** @param {Headers} headers @param {Content | undefined} content */
  constructor(headers, content) {
    this.#headers = headers;
    this.#content = content;
  }

  get headers() {
    return this.#headers;
  }

  get body() {
    return this.#content?.stream ?? null;
  }

  get bodyUsed() {
    return this.#content?.isUsed ?? false;
  }

  async #read() {
    return this.#content?.read() ?? new Uint8Array();
  }

  bytes() {
    return this.#read();
  }

  async arrayBuffer() {
    return (await this.#read()).buffer;
  }

  async text() {
    return new TextDecoder().decode(await this.#read());
  }

  async json() {
    return JSON.parse(new TextDecoder().decode(await this.#read()));
  }

  async blob() {
    const type = this.#headers.get("content-type") ?? "";
    const { Blob } = lazyModule("web/blobs.js");
    return new Blob([await this.#read()], { type: type.toLowerCase().replace(/\s*;\s*/g, ";") });
  }

  async formData() {
    return lazyModule("web/multipart.js").decodeForm(await this.#read(), this.#headers.get("content-type") ?? "");
  }
}
