// `Request`.

import { AbortController, AbortSignal } from "./abort.js";
import { Content, Message, contentIn, contentOf } from "./body.js";
import { Headers } from "./headers.js";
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

/** Returns a signal that follows another, which may be a package's own. @param {any} given */
function signalOf(given) {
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
    const url = base?.url ?? new URL(target).href;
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
    const method = String(this.#settings.method).toUpperCase();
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
