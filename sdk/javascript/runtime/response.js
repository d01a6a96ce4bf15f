// `Response`.

import { Message, contentIn, contentOf } from "./body.js";
import { Headers } from "./headers.js";
import { URL } from "./url.js";

export const REDIRECT_STATUSES = [301, 302, 303, 307, 308];

/** @typedef {{ status?: number, statusText?: string, headers?: unknown }} Options */

export class Response extends Message {
  type = "default";
  url = "";
  redirected = false;

  /** @param {unknown} [body] @param {Options | null} [options] */
  constructor(body, options) {
    const headers = new Headers(options?.headers);
    super(headers, contentOf(body, headers));
    this.status = options?.status ?? 200;
    this.statusText = options?.statusText ?? "";
  }

  get ok() {
    return this.status >= 200 && this.status < 300;
  }

  clone() {
    const { type, url, redirected } = this;
    return Object.assign(new Response(contentIn(this)?.clone(), this), { type, url, redirected });
  }

  get [Symbol.toStringTag]() {
    return "Response";
  }

  /** @param {unknown} value @param {Options} [options] */
  static json(value, options) {
    const headers = new Headers(options?.headers);
    if (!headers.has("content-type")) headers.set("content-type", "application/json");
    return new Response(JSON.stringify(value), { ...options, headers });
  }

  /** @param {unknown} url */
  static redirect(url, status = 302) {
    if (!REDIRECT_STATUSES.includes(status)) throw new RangeError(`Invalid status code ${status}`);
    return new Response(null, { status, headers: { location: new URL(url).href } });
  }

  static error() {
    return Object.assign(new Response(null, { status: 0 }), { type: "error" });
  }
}
