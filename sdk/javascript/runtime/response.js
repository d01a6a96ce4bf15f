// `Response`.

import { Message, contentIn, contentOf } from "./body.js";
import { Headers } from "./headers.js";
import { URL } from "./url.js";

export const REDIRECT_STATUSES = [301, 302, 303, 307, 308];
export const EMPTY_STATUSES = [204, 205, 304];

/** @typedef {{ status?: number, statusText?: string, headers?: unknown }} Options */

export class Response extends Message {
  type = "default";
  url = "";
  redirected = false;

  /** @param {unknown} [body] @param {Options | null} [options] */
  constructor(body, options) {
    const headers = new Headers(options?.headers);
    super(headers, contentOf(body, headers));
    this.status = Math.trunc(options?.status ?? 200);
    this.statusText = String(options?.statusText ?? "");

    if (!(this.status >= 200 && this.status <= 599)) throw new RangeError("the status must be in the range of 200 to 599");
    if (/[^\t -~\x80-\xff]/.test(this.statusText)) throw new TypeError("Invalid statusText");
    if (contentIn(this) && EMPTY_STATUSES.includes(this.status)) {
      throw new TypeError(`a response with the status ${this.status} cannot have a body`);
    }
  }

  get ok() {
    return this.status >= 200 && this.status < 300;
  }

  clone() {
    const { headers, status, statusText, type, url, redirected } = this;
    return Object.assign(new Response(contentIn(this)?.clone(), { headers }), { status, statusText, type, url, redirected });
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
    return Object.assign(new Response(), { status: 0, type: "error" });
  }
}
