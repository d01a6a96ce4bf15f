// `Request`.

import { AbortController, AbortSignal } from "./abort.js";
import { Content, Message, contentIn, contentOf } from "./body.js";
import { Headers, TOKEN } from "./headers.js";
import { URL } from "./url.js";

/** The options that a request keeps, with their defaults. As in Node.js, most mean something only in a browser. */
const SETTINGS = {
  method: "GET",
  redirect: "follow",
  integrity: "",
  cache: "default",
  credentials: "same-origin",
  keepalive: false,
  mode: "cors",
  referrer: "about:client",
  referrerPolicy: "",
};

/** The standard changes only these to upper case. */
const USUAL_METHODS = ["DELETE", "GET", "HEAD", "OPTIONS", "POST", "PUT"];
const FORBIDDEN_METHODS = ["CONNECT", "TRACE", "TRACK"];

/** @param {string} given */
function methodOf(given) {
  if (!TOKEN.test(given)) throw new TypeError(`'${given}' is not a valid HTTP method.`);

  const upper = given.toUpperCase();
  if (FORBIDDEN_METHODS.includes(upper)) throw new TypeError(`'${given}' HTTP method is unsupported.`);
  return USUAL_METHODS.includes(upper) ? upper : given;
}

/** An error does not show the URL, which may hold a secret. @param {unknown} target */
function urlOf(target) {
  const { href, username, password } = /** @type {any} */ (new URL(target));
  if (username || password) {
    throw new TypeError("Request cannot be constructed from a URL that includes credentials: use the header Authorization");
  }
  return href;
}

/** Returns a signal that follows another, which may be a package's own. @param {any} given */
export function signalOf(given) {
  if (given instanceof AbortSignal) return AbortSignal.any([given]);

  const controller = new AbortController();
  if (given?.aborted) controller.abort(given.reason);
  else given?.addEventListener("abort", () => controller.abort(given.reason), { once: true });
  return controller.signal;
}

export class Request extends Message {
  /** @type {string} */
  #url;
  #signal;
  /** @type {Record<string, any>} */
  #settings = {};

  static {
    for (const name of Object.keys(SETTINGS)) {
      Object.defineProperty(this.prototype, name, {
        enumerable: true,
        configurable: true,
        /** @this {Request} */
        get() {
          return this.#settings[name];
        },
      });
    }
  }

  /** @param {unknown} target @param {Record<string, any> | null} [given] */
  constructor(target, given) {
    const options = given ?? {};
    const base = target instanceof Request ? target : undefined;
    const url = base?.url ?? urlOf(target);
    const headers = new Headers(options.headers ?? base?.headers);

    const { body } = options;
    if (body?.[Symbol.asyncIterator] && options.duplex !== "half") {
      throw new TypeError("RequestInit: duplex option is required when sending a body.");
    }
    const inherited = base && (body ?? null) === null ? contentIn(base) : undefined;
    const content = inherited ? new Content(inherited.take()) : contentOf(body, headers);
    super(headers, content);

    this.#url = url;
    this.#signal = signalOf(options.signal === undefined ? base?.signal : options.signal);
    const defaults = base ? base.#settings : SETTINGS;
    for (const [name, value] of Object.entries(defaults)) this.#settings[name] = options[name] ?? value;

    const { redirect } = this.#settings;
    const method = methodOf(String(this.#settings.method));
    this.#settings.method = method;
    if (content && (method === "GET" || method === "HEAD")) throw new TypeError("Request with GET/HEAD method cannot have body.");
    if (!["follow", "manual", "error"].includes(redirect)) throw new TypeError(`there is no redirect mode "${redirect}"`);
  }

  get url() {
    return this.#url;
  }

  get signal() {
    return this.#signal;
  }

  get duplex() {
    return "half";
  }

  get destination() {
    return "";
  }

  clone() {
    return new Request(this, { method: this.#settings.method, body: contentIn(this)?.clone() });
  }

  get [Symbol.toStringTag]() {
    return "Request";
  }
}
