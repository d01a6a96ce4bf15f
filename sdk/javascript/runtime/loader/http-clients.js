// Makes axios and node-fetch 2 behave as in Node.js, although they send their requests with `fetch`.

import { AbortController, AbortSignal } from "../abort.js";
import { builtin } from "../builtins.js";
import { fetch } from "../fetch.js";
import { unsupported } from "../node/errors.js";
import { signalOf } from "../request.js";

/** The options of axios that need a socket, or a say in each redirect. */
const AXIOS_REFUSED = ["beforeRedirect", "lookup", "proxy", "socketPath", "transport"];

/** The default of node-fetch, which is also the fixed limit of `fetch`. */
const FOLLOWED_REDIRECTS = 20;

/** @param {AsyncIterable<Uint8Array> | null} chunks */
const nodeStreamOf = (chunks) => builtin("stream").Readable.from(chunks ?? [], { objectMode: false });

/** @param {Record<string, any>} config */
function checkAxiosOptions(config) {
  const refused = AXIOS_REFUSED.find((name) => config[name]);
  if (refused) throw unsupported(`axios's option ${refused}`, "leave it out");
  if (config.decompress === false) throw unsupported("axios's option decompress", "leave it out");
  if (!/^utf-?8$/i.test(config.responseEncoding ?? "utf8")) {
    throw unsupported("axios's option responseEncoding", 'use responseType: "arraybuffer", and decode the Buffer');
  }
}

/** @param {{ data: any }} response @param {string | undefined} type */
function convertData(response, type) {
  if (type === "arraybuffer") response.data = builtin("buffer").Buffer.from(response.data);
  if (type === "stream") response.data = nodeStreamOf(response.data);
  return response;
}

/** Replaces the default adapter. One that the application chooses behaves as in Node.js already. @param {any} axios */
export function adaptAxios(axios) {
  // Releases without this function cannot use `fetch`, and say that they have no adapter.
  if (!axios.getAdapter) return;

  axios.defaults.adapter = async (/** @type {Record<string, any>} */ config) => {
    checkAxiosOptions(config);

    // Some releases lose the boundary of the package form-data, unless they get a plain stream.
    if (typeof config.data?.getBoundary === "function") {
      config.headers.set(config.data.getHeaders());
      config.data = config.data.pipe(new (builtin("stream").PassThrough)());
    }

    try {
      return convertData(await axios.getAdapter("fetch", config)(config), config.responseType);
    } catch (/** @type {any} */ error) {
      if (error.response) convertData(error.response, config.responseType);
      if (error.code === "ETIMEDOUT" && !config.transitional?.clarifyTimeoutError) error.code = "ECONNABORTED";
      throw error;
    }
  };
}

/** Returns the arguments of `fetch` for a `Request` of node-fetch. @param {any} request @returns {[URL, Record<string, any>]} */
function argumentsOf({ url: address, method, headers, body, redirect, follow, compress }) {
  if (redirect === "follow" && follow !== FOLLOWED_REDIRECTS) {
    throw unsupported("node-fetch's option follow", 'leave it out, or use redirect: "manual"');
  }
  if (!compress && !headers.has("accept-encoding")) headers.set("accept-encoding", "identity");

  const url = new URL(address);
  if ((url.username || url.password) && !headers.has("authorization")) {
    const credentials = builtin("buffer").Buffer.from(decodeURIComponent(`${url.username}:${url.password}`));
    headers.set("authorization", `Basic ${credentials.toString("base64")}`);
  }
  url.username = "";
  url.password = "";

  return [url, { method, headers, body, redirect, duplex: "half" }];
}

/** Returns the exports of node-fetch, with its own classes. @param {any} original Those of its variant for Node.js. */
export function nodeFetchOf(original) {
  const { FetchError, Request, Response } = original;

  /** @param {unknown} target @param {unknown} [options] */
  async function nodeFetch(target, options) {
    const request = new Request(target, options);
    const { size, timeout } = request;
    const [url, settings] = argumentsOf(request);

    const expiry = new AbortController();
    const expire = () => expiry.abort(new FetchError(`network timeout at: ${url}`, "request-timeout"));
    const timer = timeout ? setTimeout(expire, timeout) : undefined;
    const signal = request.signal ? AbortSignal.any([signalOf(request.signal), expiry.signal]) : expiry.signal;

    try {
      const response = await fetch(url, { ...settings, signal });
      const { status, statusText, redirected } = response;
      const description = { url: response.url, status, statusText, headers: [...response.headers], counter: Number(redirected) };
      return new Response(nodeStreamOf(/** @type {any} */ (response.body)), { ...description, size, timeout });
    } catch (/** @type {any} */ error) {
      if (signal.aborted || !error.cause) throw error;
      throw new FetchError(`request to ${url} failed, reason: ${error.cause.message}`, "system", error.cause);
    } finally {
      clearTimeout(timer);
    }
  }

  return Object.defineProperty(Object.assign(nodeFetch, original, { default: nodeFetch }), "__esModule", { value: true });
}
