// `fetch`: its default headers, redirects and compressed responses.

import { Content, contentIn } from "./body.js";
import { Headers } from "./headers.js";
import { lazyModule } from "./libraries.js";
import { Request } from "./request.js";
import { EMPTY_STATUSES, REDIRECT_STATUSES, Response } from "./response.js";
import { STATUS_TEXTS } from "./status-texts.js";
import { Transfer, networkError } from "./transfer.js";
import { URL } from "./url.js";

/** The limit of the Fetch standard. */
const REDIRECTS_MAX = 20;
const BODY_HEADERS = ["content-encoding", "content-language", "content-location", "content-type"];
const CREDENTIAL_HEADERS = ["authorization", "proxy-authorization", "cookie"];
/** The content codings that Node.js decodes. It passes on a body that has any other. */
const CODINGS = ["gzip", "x-gzip", "deflate", "br"];

/** @typedef {import("./transfer.js").Outgoing} Outgoing */

/** @param {Headers} given */
function withDefaults(given) {
  const headers = new Headers(given);
  // A part of a compressed body could not be decoded.
  const codings = headers.has("range") ? "identity" : "gzip, deflate";
  for (const [name, value] of Object.entries({ accept: "*/*", "accept-encoding": codings, "user-agent": "node" })) {
    if (!headers.has(name)) headers.set(name, value);
  }
  return headers;
}

/** @param {Outgoing} request @param {number} status @param {string} location @returns {Outgoing} */
function redirected(request, status, location) {
  const url = new URL(location, request.url);
  const headers = new Headers(request.headers);
  if (url.origin !== request.url.origin) for (const name of CREDENTIAL_HEADERS) headers.delete(name);

  const becomesGet = status === 303 ? request.method !== "HEAD" : status < 303 && request.method === "POST";
  if (!becomesGet) return { ...request, url, headers };

  for (const name of BODY_HEADERS) headers.delete(name);
  return { method: "GET", url, headers, body: new Uint8Array() };
}

/** @param {Uint8Array} bytes @param {string} coding @returns {Uint8Array} */
function decompress(bytes, coding) {
  if (bytes.length === 0) return bytes;
  if (coding === "br") throw new Error('the component cannot decode Brotli: remove "br" from the header Accept-Encoding');

  // Some servers leave out zlib's header, whose first byte names the method 8.
  const deflate = (bytes[0] & 0x0f) === 8 ? "deflate" : "deflate-raw";
  const format = coding === "deflate" ? deflate : "gzip";
  return lazyModule("node/compression.js").decompress(bytes, format, { allowsTruncation: true });
}

/** Returns the chunks of a body without its content codings. @param {Transfer} transfer @param {Headers} headers */
function decoded(transfer, headers) {
  const codings = (headers.get("content-encoding") ?? "").toLowerCase().split(/\s*,\s*/);
  if (!codings.every((coding) => CODINGS.includes(coding))) return transfer;

  async function* whole() {
    const bytes = await new Content(transfer).read();
    try {
      yield codings.reduceRight(decompress, bytes);
    } catch (error) {
      throw networkError(error, "terminated");
    }
  }
  const chunks = whole();
  return { [Symbol.asyncIterator]: () => ({ next: () => chunks.next(), return: () => transfer.return() }) };
}

/** Waits for the body of a request, unless it is aborted first. @param {Promise<Uint8Array>} body @param {Request} request */
function collected(body, { signal }) {
  return new Promise((resolve, reject) => {
    const stop = () => reject(signal.reason);
    signal.addEventListener("abort", stop);
    body.finally(() => signal.removeEventListener("abort", stop)).then(resolve, (error) => reject(networkError(error)));
  });
}

/** Returns the response to a `data:` URL. @param {string} url */
function inlineResponse(url) {
  const [, type, isBase64, data] = /^data:([^,]*?)(; *base64)?,([^#]*)/i.exec(url) ?? [];
  if (data === undefined) throw networkError(new Error("the data URL has no comma"));

  const binary = data.replace(/%([\da-f]{2})/gi, (_, digits) => String.fromCharCode(Number.parseInt(digits, 16)));
  const bytes = isBase64 ? Uint8Array.fromBase64(binary) : Uint8Array.from(binary, (character) => character.charCodeAt(0));
  const headers = { "content-type": type || "text/plain;charset=US-ASCII" };
  return Object.assign(new Response(bytes, { statusText: "OK", headers }), { type: "basic", url });
}

/** @param {unknown} target @param {Record<string, any>} [options] */
export async function fetch(target, options) {
  const request = new Request(target, options);
  const { redirect, integrity } = /** @type {any} */ (request);
  // Node.js sends "patch" as it is, which servers refuse. Programs for earlier releases may rely on the upper case.
  const method = /** @type {any} */ (request).method.toUpperCase();
  if (integrity) throw new TypeError("fetch() does not support integrity here: compare a digest of the body instead");
  request.signal.throwIfAborted();
  if (request.url.startsWith("data:")) return inlineResponse(request.url);

  // Requests whose bytes are known join the queue at once, and so keep their order.
  const content = contentIn(request)?.read() ?? new Uint8Array();
  const body = content instanceof Uint8Array ? content : await collected(content, request);

  /** @type {Outgoing} */
  let outgoing = { method, url: new URL(request.url), headers: withDefaults(request.headers), body };
  let redirects = 0;
  const transfer = new Transfer(outgoing, request.signal, ({ status, headers }) => {
    const location = REDIRECT_STATUSES.includes(status) && redirect !== "manual" && headers.get("location");
    if (!location) return undefined;
    if (redirect === "error") throw new Error("unexpected redirect");
    if (++redirects > REDIRECTS_MAX) throw new Error("redirect count exceeded");

    outgoing = redirected(outgoing, status, location);
    return outgoing;
  });

  const { status, headers } = await transfer.head();
  const hasBody = method !== "HEAD" && !EMPTY_STATUSES.includes(status);
  const chunks = hasBody ? decoded(transfer, headers) : null;
  const response = new Response(chunks, { statusText: STATUS_TEXTS[status], headers });
  // A server may send a status that the constructor refuses.
  return Object.assign(response, { status, type: "basic", url: outgoing.url.href.split("#")[0], redirected: redirects > 0 });
}
